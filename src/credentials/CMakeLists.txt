mk_room(credentials FLOOR 10 SMALL USES base rt api pki store client quorum apiserver instance membership)
