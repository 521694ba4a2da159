#pragma once

#include <cstddef>
#include <cstdint>

// The allocator of servers and of the gateway for C++ objects of up to 4 KiB. A server's threads build and
// destroy parsed JSON all the time, and would spend half of their time in glibc's malloc and its lock.
// bench/README.md compares the libraries that could do this job.
namespace mk::block_pool {

// Reserves address space for so many bytes of blocks. Call it before other threads allocate. Without it, or
// when it returns false, the pool has no blocks. `expected` of the bytes will be needed soon. Until the first
// trim() they come in huge pages, because on a virtual machine the first use of a small page may cost 10 us.
bool reserve(std::size_t bytes, std::size_t expected = 0);

// Returns a block that is aligned to 16 bytes, or nullptr if the caller has to use malloc.
void* allocate(std::size_t size) noexcept;
// The calls of allocate(), which only development builds count.
std::uint64_t allocations() noexcept;
// Any thread may free a block. Returns false for memory that is not the pool's. Aborts on a double free.
bool try_free(void* block) noexcept;

// Returns unused pages to the kernel. Other threads give up their cached blocks when they next free one.
void trim();

}  // namespace mk::block_pool
