// Finds out which of the listed segments make up the log, from the previous segment that each
// header names.
#pragma once

#include <memory>
#include <vector>

#include "core/wal/replay.h"
#include "core/wal/sealing.h"

namespace varve {

struct ListedSegment {
  const ReplaySegment* listed = nullptr;
  std::unique_ptr<File> file;
  uint64_t size = 0;
  SegmentHeader header;  // set if the segment has begun
  bool begun = false;    // it has a valid header of this use of the file
  bool stale = false;    // it has a valid header of an earlier use of the file

  const std::string& path() const { return listed->path; }
  uint64_t header_bytes() const { return StoredHeaderBytes(*file, header); }
};

// Opens one segment and reads its header. kNotFound: the file is missing.
Status OpenListedSegment(FileSystem* fs, const ReplaySegment& listed, ListedSegment* segment);

// Opens all listed segments and reads their headers. A segment with a torn header counts as not
// begun. A header that contradicts the file's name or the manifest is kCorruption.
Status OpenListedSegments(FileSystem* fs, const ReplayOptions& options,
                          std::vector<ListedSegment>* segments);

// Returns the log's segments as positions in `segments`, in ascending order: from the last begun
// segment back to one that starts at or before flushed_index + 1. kCorruption: a segment between
// them is not listed. A segment that continues one with a torn header cannot be part of the log,
// but it can prove that data was lost.
Status FindChain(const std::vector<ListedSegment>& segments, uint64_t flushed_index,
                 std::vector<size_t>* chain);

}  // namespace varve
