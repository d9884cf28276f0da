// TableProbes: the steps of a lookup, each for all keys.
#include "core/table/probes.h"

#include <utility>

#include "core/util/assertion.h"

namespace varve {

void TableProbes::Add(const TableReader* table, const LookupKey* key, LookupResult* result,
                      bool* blocked) {
  VARVE_ASSERT(count_ < kMax);
  table->Prefetch(key->hash);
  Probe& probe = probes_[count_++];
  probe.table = table;
  probe.key = key;
  probe.result = result;
  probe.blocked = blocked;
}

// Keeps the lookups whose keys may be in their table according to the filter.
void TableProbes::FindBlocks() {
  size_t left = 0;
  for (size_t i = 0; i < count_; ++i) {
    const Probe& added = probes_[i];
    const PartReader::Match match = added.table->MayHold(*added.key, added.result);
    if (match == PartReader::Match::kNo) continue;
    Probe& probe = probes_[left++];
    probe.table = added.table;
    probe.key = added.key;
    probe.result = added.result;
    probe.blocked = added.blocked;
    probe.match = match;
    const LookupKey& key = *probe.key;
    if (match == PartReader::Match::kMaybe &&
        probe.table->parts_.PinCached(key.key, SeekTrailer(key.sequence), &probe.pins)) {
      probe.group = probe.pins.part->Approach(key.key);
    }
  }
  count_ = left;
  for (size_t i = 0; i < count_; ++i) {
    Probe& probe = probes_[i];
    if (!probe.pins.part) continue;
    const IndexPart& part = *probe.pins.part;
    probe.block = part.Find(probe.group, probe.key->key, SeekTrailer(probe.key->sequence));
    part.slots().PrefetchSlots(probe.block, 1);
  }
}

// Pins the blocks that are in the cache.
void TableProbes::PinBlocks() {
  std::array<bool, kMax> cached;
  for (size_t i = 0; i < count_; ++i) {
    const Probe& probe = probes_[i];
    const PartPin<IndexPart>& part = probe.pins.part;
    cached[i] = part && part->Has(probe.block) && part->slots().PrefetchBlock(probe.block);
  }
  for (size_t i = 0; i < count_; ++i) {
    Probe& probe = probes_[i];
    if (cached[i]) probe.pin = probe.pins.part->slots().Find(probe.block);
  }
}

inline Status TableProbes::Finish(Probe* probe, ReadTier tier) {
  const TableReader& table = *probe->table;
  const bool has_filter = table.parts_.has_filter();
  if (probe->pins.part) {
    return table.GetFrom(&probe->pins, probe->block, std::move(probe->pin), *probe->key, has_filter,
                         tier, probe->result);
  }
  // Get, because an earlier lookup of this run may have loaded the filter part.
  if (probe->match == PartReader::Match::kNotCached) {
    return table.Get(*probe->key, tier, probe->result);
  }
  return table.Search(*probe->key, has_filter, tier, probe->result);
}

Status TableProbes::Run(ReadTier tier) {
  FindBlocks();
  PinBlocks();
  for (size_t i = 0; i < count_; ++i) {
    const Probe& probe = probes_[i];
    if (probe.pin) probe.pin.get()->PrefetchEntry(probe.key->hash);
  }
  Status status;
  for (size_t i = 0; i < count_; ++i) {
    Probe& probe = probes_[i];
    if (status.ok()) {
      Status found = Finish(&probe, tier);
      *probe.blocked = found.IsWouldBlock();
      if (!*probe.blocked && !found.ok()) status = std::move(found);
    } else {
      probe.pin.Release();
    }
    probe.pins.Release();
  }
  count_ = 0;
  return status;
}

}  // namespace varve
