// Internals of MemoryFileSystem: the tree of names and nodes. For memory_disk*.cc only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "testing/memory_disk.h"
#include "testing/memory_image.h"

namespace varve {
namespace memory {

// The bits of FaultPlan::operations.
enum Operation : uint32_t {
  kOpen = 1,
  kRead = 2,
  kWrite = 4,
  kSync = 8,
  kResize = 16,
  kName = 32,
  kDirectorySync = 64,
  kInspect = 128,
};

struct Node;
using NodePointer = std::shared_ptr<Node>;
using Names = std::map<std::string, NodePointer>;

struct Node {
  uint64_t number = 0;
  bool is_directory = false;
  int64_t modified = 0;
  MemoryImage image;   // of a file
  Names names;         // of a directory, as lookups see them
  Names synced_names;  // of a directory, as a power loss leaves them
};

// An unsynced change of a name: it refers to `node`, or was removed (nullptr). A crash keeps or
// loses all changes of a group together. The two changes of a rename are one group.
struct Change {
  uint64_t group;
  NodePointer directory;
  std::string name;
  NodePointer node;
};

// The result of looking up a path: the directory and name that its last part refers to.
struct Place {
  NodePointer directory;
  std::string name;  // empty for the root directory
  NodePointer node;  // nullptr: the name does not exist
};

}  // namespace memory

// The state of the disk. Open files and locks share it, so they may outlive the file system. Thread
// safety: `mutex` protects every method and member.
struct MemoryFileSystem::Impl {
  Impl();

  // Fails when the handle was opened before the last Crash or Kill.
  Status CheckOpen(uint64_t handle_generation, const std::string& path) const;
  // Counts a call. Returns an error when the fault plan makes it fail.
  Status Count(memory::Operation operation, const char* what, const std::string& path);
  // Fails when a directory on the path is missing or is a file.
  Status Find(const char* what, const std::string& path, memory::Place* place) const;
  Status FindExisting(const char* what, const std::string& path, memory::Place* place) const;
  Status FindDirectory(const char* what, const std::string& path, memory::NodePointer* node) const;

  memory::NodePointer NewNode(bool is_directory);
  void SetName(const memory::NodePointer& directory, const std::string& name,
               memory::NodePointer node, uint64_t group);
  uint64_t BytesInUse() const;
  // The size up to `size` that `node` can reach within the disk's capacity.
  uint64_t SizeAllowed(const memory::Node& node, uint64_t size) const;
  void CloseEverything();

  mutable std::mutex mutex;
  const uint64_t device;
  uint64_t nodes_made = 0;
  uint64_t groups_made = 0;
  int64_t ticks = 0;        // the clock of modified_ms: it advances with each change
  uint64_t generation = 1;  // handles of an older generation are closed
  memory::NodePointer root;
  std::vector<memory::Change> changes;         // in the order in which they were made
  std::map<const memory::Node*, int> handles;  // open files
  // Node number → number of shared locks, or -1 for an exclusive one.
  std::map<uint64_t, int> locks;
  FaultPlan faults;
  uint64_t calls = 0;
  uint64_t capacity = 0;
  bool cold = false;
  MemoryPageCache page_cache;
};

namespace memory {

using ImplPointer = std::shared_ptr<MemoryFileSystem::Impl>;

// REQUIRES: the mutex is held.
Status OpenFile(const ImplPointer& impl, const std::string& path, OpenMode mode,
                std::unique_ptr<File>* file);
Status TakeLock(const ImplPointer& impl, const std::string& path, bool exclusive, Slice owner,
                std::unique_ptr<FileLock>* lock);

}  // namespace memory
}  // namespace varve
