#!/usr/bin/env bash
# Sourced by what runs clang: with its heap in huge pages it takes a tenth less time. Not for what runs mk, whose memory
# tests measure. C libraries that do not know these settings ignore them.
export GLIBC_TUNABLES=${GLIBC_TUNABLES:+$GLIBC_TUNABLES:}glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864
