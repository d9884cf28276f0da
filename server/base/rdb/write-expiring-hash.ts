// Writes a hash in which fields expire. Redis and Valkey have different types for it, and do not read each other's.
//
//   Redis    earliest time · count · { 0, or the time since the earliest plus 1 · field · value }
//   Valkey   count · { field · value · time, or -1 }
import type { HashField } from '../../../lib/internal/collections.ts'
import type { RdbOutput } from './output.ts'
import { redisHashType, valkeyHashType } from './read-value.ts'

/** Writes the type and the beginning of the value, and returns the function that writes a field. */
export type BeginHash = (output: RdbOutput, size: number, earliestMs: number) => (field: HashField) => void

export const beginRedisHash: BeginHash = (output, size, earliestMs) => {
  output.byte(redisHashType)
  output.time(earliestMs)
  output.length(size)
  return ({ 0: name, 1: value, expiresAt }) => {
    output.uint64(BigInt(expiresAt === undefined ? 0 : Math.floor(expiresAt) - Math.floor(earliestMs) + 1))
    output.string(name)
    output.string(value)
  }
}

export const beginValkeyHash: BeginHash = (output, size) => {
  output.byte(valkeyHashType % 256)
  output.length(size)
  return ({ 0: name, 1: value, expiresAt = -1 }) => {
    output.string(name)
    output.string(value)
    output.time(expiresAt)
  }
}
