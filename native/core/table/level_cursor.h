// LevelCursor: a run of disjoint tables in key order as one cursor. A table's own cursor is created
// when it is reached, so that only one exists at a time.
#pragma once

#include <memory>
#include <span>

#include "core/table/reader.h"

namespace varve {

// Whether the table has no key at or after `key`.
inline bool EndsBefore(const TableProperties& table, Slice key) {
  const int order = Slice(table.key_last).compare(key);
  return order < 0 || (order == 0 && table.bound_is_range_end != 0);
}

using TableRun = std::span<const std::shared_ptr<TableReader>>;

// `tables` must outlive the cursor.
std::unique_ptr<Cursor> NewLevelCursor(TableRun tables, const TableReader::CursorOptions& options);

}  // namespace varve
