"""old_kernel.py PROGRAM [WORD...]: runs it, and all that it starts, without the system calls of Linux 5.1 and later."""

import ctypes
import errno
import os
import struct
import sys

FIRST_NEW = 424  # on every processor
LOAD, JUMP_IF_AT_LEAST, RETURN = 0x20, 0x35, 0x06
FAIL_WITH, ALLOW = 0x00050000, 0x7FFF0000
PR_SET_SECCOMP, MODE_FILTER = 22, 2


def main():
    steps = [(LOAD, 0, 0, 0), (JUMP_IF_AT_LEAST, 0, 1, FIRST_NEW),
             (RETURN, 0, 0, FAIL_WITH | errno.ENOSYS), (RETURN, 0, 0, ALLOW)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(code))
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_SECCOMP, ctypes.c_ulong(MODE_FILTER), program, 0, 0) != 0:
        sys.exit("seccomp: " + os.strerror(ctypes.get_errno()))
    os.execv(sys.argv[1], sys.argv[1:])


if __name__ == "__main__":
    main()
