#pragma once

#include "mk/rt/sandbox.h"

// The sandboxed processes that decode image layers and image archives.
namespace mk::runtime {

// `mk decompress`: reads the descriptor that it is given (plain, gzip, zstd, xz or bzip2).
extern const rt::SandboxedProgram kDecompressor;
// `mk untar`: reads a tar from its file, or without one from its channel.
extern const rt::SandboxedProgram kTarParser;

}  // namespace mk::runtime
