"""These programs are read as text by the tests of labs 25 and 26, so pytest must not import them."""

collect_ignore_glob = ["*"]
