mk_room(alerts FLOOR 4 SMALL USES base rt api pki net client doctor)
