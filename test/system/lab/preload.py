"""Libraries that tests load into mk with LD_PRELOAD."""

import functools
import os
import shutil
import subprocess


@functools.cache
def build_preload(folder, source):
    """Compiles the source once for each folder, and returns the library's path."""
    path = os.path.join(folder, os.path.basename(source).removesuffix(".cc") + ".so")
    compiler = shutil.which("clang++-19") or "c++"  # Debian's clang-19 provides no c++
    subprocess.run([compiler, "-std=c++20", "-O1", "-shared", "-fPIC", "-o", path, source, "-ldl"], check=True)
    return path
