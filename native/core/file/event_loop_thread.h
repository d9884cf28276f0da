// Tells the system's files which threads must not wait for a place in the disk's queue.
#pragma once

namespace varve {

// The binding sets it on each thread that runs JavaScript.
inline thread_local bool is_event_loop_thread = false;

}  // namespace varve
