mk_room(kubectl FLOOR 4 SMALL USES base rt api pki net client LINK mk_archive mk_re2)
