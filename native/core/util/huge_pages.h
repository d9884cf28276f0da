// Huge pages for large buffers that are written from end to end. The system maps memory at the
// first access to each page. For 8 MiB that means two thousand page faults with pages of 4 KiB,
// which take tens of milliseconds on virtual machines, but only four with huge pages.
#pragma once

#include <cstddef>

namespace varve {

// Smaller buffers gain nothing.
constexpr size_t kHugePagesMin = size_t{1} << 20;

// Asks the system to use huge pages for the part of `data` that has not been touched yet. The
// system may ignore the request.
void PreferHugePages(const char* data, size_t size);

// Maps the pages of `data` in one system call, which is cheaper than a page fault for each. It is
// for memory that will be written soon. Its contents stay. The system may ignore the request.
void PopulatePages(const void* data, size_t size);

}  // namespace varve
