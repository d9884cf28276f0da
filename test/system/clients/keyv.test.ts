// Runs the test suite of keyv for storage adapters with @keyv/redis and a varve server.

import KeyvRedis, { createClient } from '@keyv/redis'
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import { Keyv } from 'keyv'
import * as vitest from 'vitest'
import { DatabaseStore } from '../../../server/core/store/stand-alone.ts'
import { Server } from '../../../server/start/server.ts'
import { stopClockInKeyvSuite } from '../../support/clock.ts'
import { scratch } from '../../support/directory.ts'
import { keyv6Runner } from '../../support/keyv-suite.ts'

// The suite creates its stores while its tests are being defined, so the server must already be running.
const directory = scratch()
const store = await DatabaseStore.open(directory)
const server = await Server.listen({ store, port: 0 })
const client = createClient({ url: `redis://127.0.0.1:${server.address.port}` })
// Each adapter adds listeners to the shared client.
client.setMaxListeners(0)
// One test writes to `opts`, which only the adapters of Keyv 5 have, and never reads it.
const adapter = () => Object.assign(new KeyvRedis(client, { throwOnErrors: true }), { opts: {} })

vitest.afterAll(async () => {
  client.destroy()
  await server.stop()
  await store.close()
})

stopClockInKeyvSuite()
keyvTestSuite(keyv6Runner, Keyv, adapter)
keyvIteratorTests(vitest, Keyv, adapter)
