// The outer structures of a table file (table/format.h): header, sections, directory and footer.
//
// Everything that is returned was verified. Sizes are compared with the file's size before memory
// is allocated for them. All parts follow each other without gaps.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/file/file.h"
#include "core/table/format.h"
#include "core/util/crc32c.h"

namespace varve {

inline constexpr uint8_t kSectionRequired = 1;
inline constexpr size_t kTableChecksumBytes = 4;
inline constexpr size_t kTableSectionsMax = 255 - static_cast<size_t>(TablePart::kSection);
inline constexpr size_t kTableMagicBytes = 8;
// The offsets of the file's id in the header and in the footer.
inline constexpr size_t kTableHeaderIdAt = 16, kTableFooterIdAt = 24;

inline constexpr uint8_t KindOf(TablePart part) { return static_cast<uint8_t>(part); }

struct TableSection {
  std::string name;
  uint8_t flags = 0;
  uint64_t offset = 0, size = 0;  // `size` is without the checksum
};

struct TableLayout {
  uint64_t file_bytes = 0;
  uint64_t directory_offset = 0, directory_size = 0;
  std::vector<TableSection> sections;

  // The end of the blocks.
  uint64_t data_end() const {
    return sections.empty() ? directory_offset : sections.front().offset;
  }
  // The number of the section, or -1 if there is none.
  int Find(Slice name) const;
};

// Memory that is aligned to 8 bytes.
class AlignedBytes {
 public:
  void Allocate(size_t size) { memory_ = std::make_unique_for_overwrite<char[]>(size); }
  char* data() { return memory_.get(); }
  Slice bytes(size_t size) const { return Slice(memory_.get(), size); }

 private:
  std::unique_ptr<char[]> memory_;
};

std::string EncodeTableHeader(const FileId& id);
std::string EncodeTableDirectory(const std::vector<TableSection>& sections);
std::string EncodeTableFooter(const TableLayout& layout, const FileId& id);
void PutTableChecksum(const crc32c::Seed& seed, uint8_t kind, uint64_t offset, std::string* to);

// Reads and verifies header, footer and directory. Every error names its place.
Status ReadTableLayout(const File& file, const FileId& id, TableLayout* layout);
Status ReadTableSection(const File& file, const crc32c::Seed& seed, const TableLayout& layout,
                        int number, AlignedBytes* bytes);
// Verifies a section that was read with its checksum.
Status CheckTableSection(const File& file, const crc32c::Seed& seed, const TableLayout& layout,
                         int number, const char* bytes);
// Reads exactly `size` bytes, without verifying them. kWouldBlock: it may not wait, but would have to.
Status ReadTableBytes(const File& file, uint64_t offset, size_t size, bool may_wait, char* to);

}  // namespace varve
