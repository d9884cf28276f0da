// Tells the system's files which threads must not wait for a place in the disk's queue.
#pragma once

#include <cstddef>

namespace varve {

// The binding sets it on each thread that runs JavaScript.
inline thread_local bool is_event_loop_thread = false;
// The jobs of point reads for which this event loop waits.
inline thread_local size_t awaited_lookup_jobs = 0;
// Beyond this number, an event loop passes its lookups to a thread instead of polling for them.
constexpr size_t kPolledLookupsMax = 4;

}  // namespace varve
