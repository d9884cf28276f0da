// Random numbers from the operating system.
#pragma once

#include <cstddef>

#include "core/encryption/cipher.h"
#include "testing/nonce_ledger.h"

namespace varve::binding {

// Fills at most 256 bytes, and returns whether it could.
bool FillFromSystem(char* data, size_t size);

SaltSource* SystemSalts();
// From the first call on, SystemSalts records each key and nonce. This is only for tests, because
// the ledger grows without a bound.
NonceLedger::Counts AuditNonces();

}  // namespace varve::binding
