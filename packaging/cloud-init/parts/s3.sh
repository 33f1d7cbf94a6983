# shellcheck shell=sh disable=SC2154,SC2034,SC2059,SC2015
# Turns s3://BUCKET/KEY in $from into $url and $header, signed with the instance's role (SigV4).
# curl's --aws-sigv4 is missing in 7.74, and older versions leave the session token unsigned.
# openssl would take the key on its command line. So the HMAC is made of sha256sum and builtins.
digest() { sha256sum | cut -c 1-64; }
# bytes HEX MASK: prints the bytes, each XOR the mask.
bytes() {
    for b in $(echo "$1" | fold -w2); do
        b=$((0x$b ^ $2))
        printf "\\$((b / 64))$((b / 8 % 8))$((b % 8))"
    done
}
# hmac KEY_IN_HEX TEXT
hmac() {
    k=$(printf %-128s "$1" | tr ' ' 0)
    inner=$({ bytes "$k" 54 && printf %s "$2"; } | digest)
    { bytes "$k" 92 && bytes "$inner" 0; } | digest
}
imds() { curl -fs --noproxy '*' -m 5 --retry 3 "$@"; }
meta() { option header "X-aws-ec2-metadata-token: $token" | imds -K - "$api/meta-data/$1"; }
field() { echo "$role" | sed -n 's/.*"'"$1"'" *: *"\([^"]*\)".*/\1/p'; }

api=http://169.254.169.254/latest
token=$(imds -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 300' $api/api/token) &&
    role=$(meta iam/security-credentials/) && role=$(meta "iam/security-credentials/$role") &&
    region=$(meta placement/region) ||
    fail "$from: this machine has no IAM role; give it an instance profile with s3:GetObject"
path=$(echo "$from" | cut -c 5-)
# S3 names a bucket's region in every answer, also in a refusal.
other=https://s3.$region.amazonaws.com/$(echo "$path" | cut -d/ -f2)
get "$other" head no-fail no-location retry=0 || : >"$tmp/in"
other=$(sed -n 's/^x-amz-bucket-region: *\([a-z0-9-]*\).*/\1/Ip' "$tmp/in")
[ -z "$other" ] || region=$other
host=s3.$region.amazonaws.com now=$(date -u +%Y%m%dT%H%M%SZ)
url=https://$host$path scope=$(echo "$now" | cut -c 1-8)/$region/s3/aws4_request
names='host;x-amz-content-sha256;x-amz-date;x-amz-security-token'
signed=$(printf '%s\n' "host:$host" x-amz-content-sha256:UNSIGNED-PAYLOAD "x-amz-date:$now" \
    "x-amz-security-token:$(field Token)")
request=$(printf 'GET\n%s\n\n%s\n\n%s\nUNSIGNED-PAYLOAD' "$path" "$signed" "$names" | digest)
mac=$(printf AWS4%s "$(field SecretAccessKey)" | od -An -v -tx1 | tr -d ' \n')
for part in $(echo "$scope" | tr / ' '); do mac=$(hmac "$mac" "$part"); done
mac=$(hmac "$mac" "$(printf 'AWS4-HMAC-SHA256\n%s\n%s\n%s' "$now" "$scope" "$request")")
proof="Credential=$(field AccessKeyId)/$scope, SignedHeaders=$names, Signature=$mac"
header=$(printf '%s\n' "$signed" "Authorization: AWS4-HMAC-SHA256 $proof" | sed 's/.*/header="&"/')
