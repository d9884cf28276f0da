// Connects the clients of the tests of indexes.
import { Client, type ClientOptions } from '../../../../server/client/index.ts'
import { atEnd } from '../../support/served.ts'
import type { Person } from './cases.ts'

/** A client with JSON values, which closes at the end of the test. */
export async function connected(options: Omit<ClientOptions, 'valueEncoding'>): Promise<Client<string, Person>> {
  const reconnect = { firstMs: 1, mostMs: 4 }
  const client = await Client.connect<string, Person>({ reconnect, ...options, valueEncoding: 'json' })
  atEnd(() => client.close())
  return client
}
