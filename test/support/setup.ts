// vitest runs this module before each test file.
import { afterAll, afterEach, expect, vi } from 'vitest'
import { isolateFromAws } from './buckets/isolation.ts'
import { isInstrumented } from './campaign.ts'
import { cleanUpFile, cleanUpTest } from './cleanup.ts'
import './equal-bytes.ts'

/** What tests replace or change, and the next file of the same worker relies on. */
const sharedState = () => ({
  globals: [setTimeout, setInterval, setImmediate, Date, Date.now, performance.now, Math.random, process.nextTick],
  directory: process.cwd(),
  environment: { ...process.env },
  listeners: ['unhandledRejection', 'uncaughtException', 'warning'].map((name) => process.listenerCount(name))
})

// A test may start vitest itself, for other tests.
delete process.env['VARVE_TIER']
delete process.env['VARVE_TAGGED']
isolateFromAws()
const before = sharedState()
afterEach(cleanUpTest)
afterAll(async () => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  await cleanUpFile()
  expect(sharedState(), 'the file must leave the process as it found it').toEqual(before)
})

// Under coverage and sanitizers a worker must end by `exit` instead of a signal, so that the addon writes its counters.
if (isInstrumented && process.listenerCount('SIGTERM') === 0) process.on('SIGTERM', () => process.exit(0))
