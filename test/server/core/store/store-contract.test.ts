// Runs the tests of the store's guarantees with a database and with clients. cluster/member/member.test.ts runs them
// with members.

import { join } from 'node:path'
import { Client } from '../../../../server/client/client.ts'
import { ClientStore } from '../../../../server/client/store.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import type { Store } from '../../../../server/core/store/store.ts'
import { Server } from '../../../../server/start/server.ts'
import { seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { Members } from '../../cluster/support/members.ts'
import { storeContract } from '../../support/store-contract.ts'

async function database() {
  const directory = scratch()
  const store = await DatabaseStore.open(join(directory, 'data'))
  const close = async () => {
    await store.close()
  }
  return { store, close }
}

async function leaderOfThree() {
  const members = await Members.start(3, seedOf('three members'), { hasManualTicks: true })
  return { store: await members.elected(), close: () => members.close(), nowMs: () => members.wallMs }
}

/** A client of a server in this process, whose store is another one. */
const clientOf = (open: () => Promise<{ store: Store; close: () => Promise<void> }>) => async () => {
  const behind = await open()
  const server = await Server.listen({ store: behind.store, port: 0 })
  const client = await Client.connect({
    ...server.address,
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    // A busy machine may need longer than the default limit.
    connectTimeoutMs: 60_000
  })
  const store = await ClientStore.over(client)
  const close = async () => {
    await store.close()
    await server.stop()
    await behind.close()
  }
  return { ...behind, store, close }
}

storeContract('a database', { open: database, pins: true })
storeContract('a client of a database', { open: clientOf(database), pins: false })
storeContract('a client of three members', { open: clientOf(leaderOfThree), pins: false })
