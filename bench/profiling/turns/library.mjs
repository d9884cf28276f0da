// The groups of `turns` that call the library. `measure` takes the processes to watch by the names of their rows.

import { ok } from 'node:assert'
import { setTimeout as sleep } from 'node:timers/promises'
import { startSink } from '../../gates/archive/servers.mjs'
import { sized } from '../../support/trial.mjs'
import { withWatched } from '../../support/watched.mjs'

const MB = sized(1_000_000, 1000)
const withProgram = (options, work) => withWatched(new URL('./process.mjs', import.meta.url), options, work)

export const batch = (path, measure) =>
  withProgram({ path }, async (program) => {
    for (const bytes of [16_000, 1000]) {
      const name = `16 MB in values of ${bytes / 1000} KB`
      await program.ask('prepare', { count: (16 * MB) / bytes, bytes })
      await measure({ [`a batch of ${name}`]: program }, () => program.ask('batch'))
      await measure({ [`without varve: a copy of ${name}`]: program }, () => program.ask('copy'))
    }
  })

export const put = (path, measure) =>
  withProgram({ path }, async (program) => {
    await program.ask('prepare', { count: 1, bytes: 100 * MB })
    await measure({ 'a put of 100 MB': program }, () => program.ask('put'))
    await measure({ 'without varve: a copy of 100 MB': program }, () => program.ask('copy'))
  })

export const shared = (path, measure) =>
  withProgram({ path, shared: true }, (owner) =>
    withProgram({ path, shared: true }, async (caller) => {
      await caller.ask('prepare', { count: 1, bytes: 100 * MB })
      const both = { 'a shared put of 100 MB: the caller': caller, 'a shared put of 100 MB: the owner': owner }
      // Each process applies the put to its own view afterwards.
      await measure(both, () => caller.ask('put').then(() => sleep(sized(1000, 0))))
      await caller.ask('put')
      await measure({ 'a shared put of 100 MB: a read at once': caller }, async () => ok(await caller.ask('has')))
    })
  )

export const s3 = (path, measure) =>
  withProgram({ path }, async (program) => {
    const { url, options, stop } = await startSink()
    const backup = (name, more) => () => program.ask('backup', { url: `${url}/${name}`, ...options, ...more })
    try {
      await measure({ 'S3: the first requests': program }, backup('empty'))
      await program.ask('prepare', { count: (100 * MB) / 10_000, bytes: 10_000 })
      await program.ask('batch')
      await measure({ 'S3: a backup of 100 MB': program }, backup('plain'))
      await measure({ 'S3: the same, encrypted': program }, backup('encrypted', { encryptionKey: 'ab'.repeat(32) }))
    } finally {
      stop()
    }
  })
