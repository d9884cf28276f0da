// Compares the addon's cipher with that of libsodium, and reads each encrypted format by its specification alone.
// asan: yes
import sodium from 'libsodium-wrappers'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import native from '#native'
import { emptyLog, idOf, lifeOf, noBytes } from './support/database.ts'
import { frameOf } from './support/frames.ts'
import { failure, stepped } from './support/jobs.ts'

const key = Buffer.from(Array.from({ length: 32 }, (_, i) => i * 7))
const textOf = (length: number) => Buffer.from(Array.from({ length }, (_, i) => i * 31 + length))
const kinds = { page: 1n, record: 2n, segmentHeader: 3n, line: 4n, message: 5n }

beforeAll(() => sodium.ready)

/** Seals `plain` with libsodium, and with the salt that `sealed` has. */
function sealedLike(
  sealed: Buffer,
  plain: Buffer,
  kind: bigint,
  place: { id?: Buffer; at?: number; associated?: Buffer } = {}
) {
  const salt = sealed.subarray(-32, -16)
  const nonce = Buffer.concat([salt, place.id ?? Buffer.alloc(8), Buffer.alloc(8)])
  nonce.writeBigUInt64LE(BigInt(place.at ?? 0) | (kind << 56n), 24)
  const { ciphertext, mac } = sodium.crypto_aead_aegis256_encrypt_detached(
    plain,
    place.associated ?? null,
    null,
    nonce,
    key
  )
  // libsodium has only the tag of 256 bits. The standard's tag of 128 bits is the XOR of its halves.
  const tag = mac.subarray(0, 16).map((byte, i) => byte ^ (mac[16 + i] as number))
  return Buffer.concat([ciphertext, salt, tag])
}

function encryptedDisk() {
  const executor = native.steppedExecutor(0)
  const stored = native.memoryFileSystem()
  const fs = native.encryptedFileSystem(stored)
  native.setFileKey(fs, key, Buffer.from('key line\n'))
  onTestFinished(() => {
    for (const handle of [fs, stored, executor]) native.release(handle)
  })
  const written = (path: string, bytes: Buffer) => {
    stepped(executor, native.writeFile(executor, fs, path, bytes))
    return native.readFileNow(stored, path, 1 << 20)
  }
  return { executor, stored, fs, written }
}

test('a message is what libsodium makes of it, and no changed one is accepted', () => {
  for (let size = 0; size <= 70; size++) {
    const [plain, associated] = [textOf(size), textOf(70 - size)]
    const sealed = native.seal(key, associated, plain)
    expect(sealed).toEqual(sealedLike(sealed, plain, kinds.message, { associated }))
    expect(native.unseal(key, associated, sealedLike(textOf(32), plain, kinds.message, { associated }))).toEqual(plain)
    expect(native.unseal(key, textOf(71), sealed)).toBeUndefined()
    expect(native.unseal(textOf(32), associated, sealed)).toBeUndefined()
    expect(native.unseal(key, associated, sealed.subarray(1))).toBeUndefined()
  }
})

test('each sealing has its own salt', () => {
  const before = native.auditNonces().sealed
  for (let i = 0; i < 5000; i++) native.seal(key, noBytes, noBytes)
  expect(native.auditNonces()).toEqual({ sealed: before + 5000, repeated: 0 })
})

test('pages and lines have their specified bytes', () => {
  const { written } = encryptedDisk()
  const plain = textOf(2100)
  const table = written('/1.sst', plain)
  expect(table.length).toBe(native.pagedBytes(plain.length))
  const [id, last] = [table.subarray(0, 8), table.subarray(2088)]
  expect(last).toEqual(Buffer.concat([id, sealedLike(last, plain.subarray(2048), kinds.page, { id, at: 1 })]))

  const [first, second] = written('/MANIFEST-1', Buffer.from('an edit\n')).toString().split('\n')
  const line = Buffer.from(second as string, 'hex')
  const place = { id: line.subarray(0, 8), at: 9, associated: Buffer.from('MANIFEST-1') }
  expect([first, line.subarray(8)]).toEqual(['key line', sealedLike(line, Buffer.from('an edit'), kinds.line, place)])
})

test('the header and the records of a segment have their specified bytes', () => {
  const { executor, stored, fs } = encryptedDisk()
  const engine = native.createEngine(executor, fs, 1 << 16)
  const memtable = native.createMemtable(engine, 1000)
  native.setView(engine, memtable, [], [])
  native.openWal(engine, emptyLog, noBytes)
  const segment = stepped(executor, native.createSegment(engine, '/1.wal', 0))
  native.activateSegment(engine, segment, 1, idOf(1), lifeOf(1))
  const frame = frameOf([{ put: 'key', value: 'value' }])
  native.write(engine, frame.bytes, frame.payloadBytes, frame.operations, 1)
  const file = native.readFileNow(stored, '/1.wal', 1 << 20)
  for (const handle of [segment, memtable, engine]) native.release(handle)

  const seal = file.subarray(144, 176)
  expect(seal).toEqual(sealedLike(seal, Buffer.alloc(0), kinds.segmentHeader, { associated: file.subarray(0, 144) }))
  const payload = Buffer.from(frame.bytes.subarray(72, 72 + Math.ceil(frame.payloadBytes / 8) * 8))
  const [head, rest] = [file.subarray(176, 248), file.subarray(248)]
  expect(head.readUInt32LE(0)).toBe(0)
  expect(rest).toEqual(sealedLike(rest, payload, kinds.record, { at: 176, associated: head }))
})

test('without its key, an encrypted file system creates no file', () => {
  const { stored } = encryptedDisk()
  const fs = native.encryptedFileSystem(stored)
  expect(failure(() => native.openFileNow(fs, '/temporary', true)).code).toBe('ENCRYPTION_KEY')
  native.release(fs)
  expect(native.listNow(stored, '/')).toEqual([])
})
