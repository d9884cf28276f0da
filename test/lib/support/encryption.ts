// Keys for tests, and campaigns that run again with a key.
import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { afterAll, expect } from 'vitest'
import native from '#native'
import { filesBelow } from '../../support/marks.ts'
import { machineKey } from './machine.ts'

export const [keyA, keyB, keyC] = [1, 2, 3].map((byte) => Buffer.alloc(32, byte)) as [Buffer, Buffer, Buffer]

export const storageKeyError = { code: 'VARVE_ENCRYPTION_KEY', key: 'storage' } as const

/** The content of all files below a real directory. */
export const imageOf = (directory: string): Record<string, string> =>
  Object.fromEntries(filesBelow(directory).map((path) => [relative(directory, path), readFileSync(path, 'latin1')]))

/** Fails the file if it uses a pair of key and nonce twice. It changes the process for good, so it is for test/system/. */
export function auditNonces(): void {
  native.auditNonces()
  afterAll(() => {
    const { sealed, repeated } = native.auditNonces()
    console.log(`nonces: ${sealed} sealed, ${repeated} repeated`)
    expect(sealed).toBeGreaterThan(0)
    expect(repeated).toBe(0)
  })
}

/** Gives the databases of all machines a key, and audits the nonces. A file calls it before it imports a campaign. */
export function encryptMachines(): void {
  machineKey.encryptionKey = keyA
  auditNonces()
}
