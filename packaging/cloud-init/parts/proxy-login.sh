# shellcheck shell=sh
# Adds the login of apt_auth.conf(5) to the proxy in $at, unless that has one.
at=$({ printf '%s\n' "$at" && grep -sh '' /etc/apt/auth.conf /etc/apt/auth.conf.d/*.conf; } |
    awk 'NR==1{sub("/$","");at=$0;next} {gsub("%","%25");for(i=1;i<=NF;i++){w=$i
        if(key=="machine"){sub("/$","",w);ours=at!~/@/&&index(at":",w":")==1}
        gsub("/","%2F",w);if(ours&&key=="login")user=w
        if(ours&&key=="password"){n=index(at,"//")+1;at=substr(at,1,n) user":"w"@"substr(at,n+1)
        ours=0};key=w}} END{print at}')
