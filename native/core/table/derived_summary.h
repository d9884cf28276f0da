// Derives the summary of a table (table/parts.h) from its sections "index" and "filter".
#pragma once

#include <functional>
#include <string>

#include "core/table/parts.h"

namespace varve {

struct SummarySource {
  const crc32c::Seed* seed;
  const TableLayout* layout;
  const std::string* path;
  int index_at, filter_at;  // the numbers of the sections; -1: there is no filter
  std::function<Status(FileRange range, char* to)> read;
};

// Reads each section once, through buffers of a fixed size, and verifies its checksum and its
// structure. A small section takes one read.
Status DeriveSummary(const SummarySource& source, std::string* summary);
// Verifies the checksum of a section through such a buffer.
Status VerifyStreamed(const SummarySource& source, int number);

}  // namespace varve
