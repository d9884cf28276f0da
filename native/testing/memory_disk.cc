// MemoryFileSystem: the operations on paths.
#include "testing/memory_disk.h"

#include <cerrno>
#include <utility>

#include "testing/memory_disk_impl.h"

namespace varve {

using memory::NodePointer;

MemoryFileSystem::MemoryFileSystem() : impl_(std::make_shared<Impl>()) {}
MemoryFileSystem::MemoryFileSystem(std::shared_ptr<Impl> impl, uint64_t generation)
    : impl_(std::move(impl)), generation_(generation) {}
MemoryFileSystem::~MemoryFileSystem() = default;

Status MemoryFileSystem::CheckOpen(const std::string& path) const {
  return generation_ == 0 ? Status::Ok() : impl_->CheckOpen(generation_, path);
}

Status MemoryFileSystem::Begin(uint32_t operation, const char* what,
                               const std::string& path) const {
  VARVE_TRY(CheckOpen(path));
  return impl_->Count(static_cast<memory::Operation>(operation), what, path);
}

Status MemoryFileSystem::MakeAbsolute(const std::string& path, std::string* absolute) {
  *absolute = path;
  return Status::Ok();
}

Status MemoryFileSystem::Hold(const std::string& directory, std::shared_ptr<FileSystem>* held) {
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  VARVE_TRY(CheckOpen(directory));
  NodePointer node;
  VARVE_TRY(impl_->FindDirectory("cannot open the directory", directory, &node));
  *held = std::make_shared<MemoryFileSystem>(impl_, impl_->generation);
  return Status::Ok();
}

Status MemoryFileSystem::Open(const std::string& path, OpenMode mode, std::unique_ptr<File>* file) {
  // Assigned after the mutex is released: replacing *file may close another file of this disk,
  // which takes the mutex.
  std::unique_ptr<File> opened;
  {
    const std::lock_guard<std::mutex> guard(impl_->mutex);
    VARVE_TRY(Begin(memory::kOpen, "cannot open", path));
    VARVE_TRY(memory::OpenFile(impl_, path, mode, &opened));
  }
  *file = std::move(opened);
  return Status::Ok();
}

namespace {

uint64_t LinksIn(const memory::Node& directory, const NodePointer& file) {
  uint64_t links = 0;
  for (const auto& [name, node] : directory.names) links += node == file ? 1 : LinksIn(*node, file);
  return links;
}

}  // namespace

Status MemoryFileSystem::Stat(const std::string& path, FileStat* stat) {
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  VARVE_TRY(Begin(memory::kInspect, "cannot stat", path));
  memory::Place place;
  VARVE_TRY(impl_->FindExisting("cannot stat", path, &place));
  constexpr uint64_t kSector = memory::MemoryImage::kSectorBytes;
  stat->size = place.node->image.size();
  stat->allocated_bytes = (stat->size + kSector - 1) / kSector * kSector;
  stat->device = impl_->device;
  stat->inode = place.node->number;
  stat->links = LinksIn(*impl_->root, place.node);
  stat->modified_ms = place.node->modified;
  stat->is_directory = place.node->is_directory;
  return Status::Ok();
}

Status MemoryFileSystem::List(const std::string& directory, std::vector<std::string>* names) {
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  names->clear();
  VARVE_TRY(Begin(memory::kInspect, "cannot list", directory));
  NodePointer node;
  VARVE_TRY(impl_->FindDirectory("cannot list", directory, &node));
  for (const auto& [name, child] : node->names) names->push_back(name);
  return Status::Ok();
}

Status MemoryFileSystem::MakeDirectory(const std::string& path) {
  constexpr const char* kWhat = "cannot make the directory";
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  VARVE_TRY(Begin(memory::kName, kWhat, path));
  memory::Place place;
  VARVE_TRY(impl_->Find(kWhat, path, &place));
  if (place.node != nullptr) {
    return place.node->is_directory ? Status::Ok() : Status::FromErrno(EEXIST, kWhat, path);
  }
  impl_->SetName(place.directory, place.name, impl_->NewNode(true), ++impl_->groups_made);
  return Status::Ok();
}

namespace {

// The errno with which renaming `from` to `to` fails; 0 when it is allowed.
int RenameError(const memory::Place& from, const memory::Place& to) {
  if (from.name.empty() || to.name.empty()) return EBUSY;
  if (to.node == nullptr) return 0;
  if (from.node->is_directory && !to.node->is_directory) return ENOTDIR;
  if (!from.node->is_directory && to.node->is_directory) return EISDIR;
  return to.node->names.empty() ? 0 : ENOTEMPTY;
}

bool Contains(const NodePointer& node, const NodePointer& inner) {
  if (node == inner) return true;
  for (const auto& [name, child] : node->names) {
    if (Contains(child, inner)) return true;
  }
  return false;
}

}  // namespace

Status MemoryFileSystem::Rename(const std::string& from, const std::string& to) {
  constexpr const char* kWhat = "cannot rename";
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  VARVE_TRY(Begin(memory::kName, kWhat, from));
  memory::Place source, target;
  VARVE_TRY(impl_->FindExisting(kWhat, from, &source));
  VARVE_TRY(impl_->Find(kWhat, to, &target));
  if (source.node == target.node) return Status::Ok();
  if (const int error = RenameError(source, target); error != 0) {
    return Status::FromErrno(error, kWhat, from);
  }
  if (Contains(source.node, target.directory)) return Status::FromErrno(EINVAL, kWhat, from);
  const uint64_t group = ++impl_->groups_made;
  impl_->SetName(source.directory, source.name, nullptr, group);
  impl_->SetName(target.directory, target.name, source.node, group);
  return Status::Ok();
}

Status MemoryFileSystem::LinkTo(const std::string& from, FileSystem* of, const std::string& to) {
  constexpr const char* kWhat = "cannot link";
  if (of->backend() != backend()) return Status::FromErrno(EXDEV, kWhat, to);
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  VARVE_TRY(Begin(memory::kName, kWhat, to));
  memory::Place source, target;
  VARVE_TRY(impl_->FindExisting(kWhat, from, &source));
  VARVE_TRY(impl_->Find(kWhat, to, &target));
  if (target.node != nullptr) return Status::FromErrno(EEXIST, kWhat, to);
  if (source.node->is_directory) return Status::FromErrno(EPERM, kWhat, to);
  impl_->SetName(target.directory, target.name, source.node, ++impl_->groups_made);
  return Status::Ok();
}

Status MemoryFileSystem::Unlink(const std::string& path) {
  constexpr const char* kWhat = "cannot unlink";
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  VARVE_TRY(Begin(memory::kName, kWhat, path));
  memory::Place place;
  VARVE_TRY(impl_->FindExisting(kWhat, path, &place));
  if (place.node->is_directory) return Status::FromErrno(EISDIR, kWhat, path);
  impl_->SetName(place.directory, place.name, nullptr, ++impl_->groups_made);
  return Status::Ok();
}

Status MemoryFileSystem::RemoveDirectory(const std::string& path) {
  constexpr const char* kWhat = "cannot remove the directory";
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  VARVE_TRY(Begin(memory::kName, kWhat, path));
  memory::Place place;
  VARVE_TRY(impl_->FindExisting(kWhat, path, &place));
  if (!place.node->is_directory) return Status::FromErrno(ENOTDIR, kWhat, path);
  if (place.name.empty()) return Status::FromErrno(EBUSY, kWhat, path);
  if (!place.node->names.empty()) return Status::FromErrno(ENOTEMPTY, kWhat, path);
  impl_->SetName(place.directory, place.name, nullptr, ++impl_->groups_made);
  return Status::Ok();
}

Status MemoryFileSystem::SyncDirectory(const std::string& path) {
  constexpr const char* kWhat = "cannot sync the directory";
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  VARVE_TRY(Begin(memory::kDirectorySync, kWhat, path));
  NodePointer node;
  VARVE_TRY(impl_->FindDirectory(kWhat, path, &node));
  node->synced_names = node->names;
  std::erase_if(impl_->changes,
                [&](const memory::Change& change) { return change.directory == node; });
  return Status::Ok();
}

Status MemoryFileSystem::Lock(const std::string& path, bool exclusive, Slice owner,
                              std::unique_ptr<FileLock>* lock) {
  std::unique_ptr<FileLock> taken;
  {
    const std::lock_guard<std::mutex> guard(impl_->mutex);
    VARVE_TRY(Begin(memory::kInspect, "cannot lock", path));
    VARVE_TRY(memory::TakeLock(impl_, path, exclusive, owner, &taken));
  }
  *lock = std::move(taken);
  return Status::Ok();
}

Status MemoryFileSystem::Space(const std::string& path, DiskSpace* space) {
  constexpr uint64_t kUnlimited = uint64_t{1} << 40;
  const std::lock_guard<std::mutex> guard(impl_->mutex);
  VARVE_TRY(Begin(memory::kInspect, "cannot stat the file system", path));
  memory::Place place;
  VARVE_TRY(impl_->FindExisting("cannot stat the file system", path, &place));
  const uint64_t in_use = impl_->BytesInUse();
  const uint64_t capacity = impl_->capacity == 0 ? in_use + kUnlimited : impl_->capacity;
  *space = {capacity > in_use ? capacity - in_use : 0, capacity};
  return Status::Ok();
}

}  // namespace varve
