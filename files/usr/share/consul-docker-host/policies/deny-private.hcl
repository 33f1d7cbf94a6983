# Added to every level's policy for requests without a token: the place for your own keys that need a token.
key_prefix "private/" {
  policy = "deny"
}
