mk_room(restic FLOOR 3 SMALL USES base rt api pki net LINK ${MK_ZSTD_LIBRARY})
