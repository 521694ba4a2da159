mk_room(registry FLOOR 7 SMALL USES base rt api pki net host client apiserver runtime kubelet)
