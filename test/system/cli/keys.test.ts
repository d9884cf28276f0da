// Every command and call that takes a key, with a right, wrong, missing, misnamed and unchanged one.
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Command } from 'commander'
import { describe, expect, test, vi } from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { VarveLevel } from '../../../lib/adapters/level/index.ts'
import { varveDriver } from '../../../lib/adapters/unstorage.ts'
import { checkedLine, contentOfFile } from '../../../lib/disk/checked-line.ts'
import * as lib from '../../../lib/index.ts'
import { takeCipherWarning } from '../../../lib/options/key-warnings.ts'
import { createProgram } from '../../../server/cli/program.ts'
import { serve } from '../../../server/start/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { Site } from '../../server/cluster/support/site.ts'
import { served } from '../../server/start/support.ts'
import { scratch } from '../../support/directory.ts'
import { filesBelow } from '../../support/marks.ts'
import { type Ended, varve } from '../../support/varve.ts'

const { open } = lib
// A processor without AES instructions would add this warning to the first row.
takeCipherWarning()
const [right, wrong, next] = ['9c'.repeat(32), 'd4'.repeat(32), 'e7'.repeat(32)]

function fileOf(content: string | Buffer): string {
  const path = join(scratch(), 'file')
  writeFileSync(path, content, { mode: 0o600 })
  return path
}

const fresh = (): string => join(scratch(), 'new')
const urlOf = (path: string): string => pathToFileURL(path).href
const contentsOf = (dir: string) =>
  filesBelow(dir)
    .filter((path) => !path.endsWith('LOCK'))
    .map((path) => [path, readFileSync(path, 'base64')])

/** What a key protects: a database, a member, backups or an archive, or the objects of a bucket. */
type Subject = 'database' | 'member' | 'backups' | 'archive' | 'bucket'

async function make(subject: Subject, key?: string): Promise<string> {
  const [path, copies] = [scratch(), scratch()]
  const given = key === undefined ? {} : { encryptionKey: key }
  if (subject === 'member') {
    const site = await Site.empty()
    await Promise.all([1, 2, 3].map((n) => site.start(n, { engine: given })))
    await site.put('lake', 'deep')
    await site.stop(1, 2, 3)
    return site.directory(1)
  }
  const archive = subject === 'archive' ? { url: urlOf(copies) } : undefined
  await using db = await open(path, { ...(subject !== 'bucket' && given), archive, valueEncoding: 'json' })
  await db.put('lake', { depth: 1 })
  if (subject === 'database') await db.index('depth', 'depth').ready
  await db.flush()
  if (subject === 'archive') await db.backupToArchive()
  else if (subject !== 'database') await db.backup(copies, subject === 'bucket' ? given : {})
  return subject === 'database' ? path : copies
}

async function copier(subject: Subject, key?: string): Promise<() => string> {
  const original = await make(subject, key)
  return () => {
    const copy = scratch()
    cpSync(original, copy, { recursive: true })
    return copy
  }
}

describe('commands', () => {
  interface Row {
    readonly subject?: Subject
    /** The arguments after the command. `port` is that of a running server. */
    readonly args?: (place: string, port: string) => string[]
    /** What the command says with the right key, if it then fails for another reason. */
    readonly thenFails?: RegExp
    /** What it says of plain data with a key, if it accepts that. */
    readonly ofPlain?: RegExp
    /** What it says of encrypted data without a key, if it accepts that. */
    readonly withoutKey?: RegExp
  }

  const inDirectory = (...args: string[]): Row => ({ args: (dir) => [...args, '--dir', dir] })
  const withNewKey = (dir: string): string[] => [dir, '--new-key-file', fileOf(next)]
  const ofBucket = (args: (url: string) => string[]): Row[] => [
    { subject: 'bucket', args: (place) => args(urlOf(place)) }
  ]
  const ofCopies = (row: Row): Row[] => [
    { ...row, subject: 'backups' },
    { ...row, subject: 'archive' }
  ]

  const storageRows: Record<string, readonly Row[]> = {
    serve: [{ args: (dir, port) => ['--data-dir', dir, '--port', port], thenFails: /is taken/ }],
    console: [{ args: (dir, port) => [dir, '--port', port], thenFails: /is taken/ }],
    'cluster recover': [{ subject: 'member', args: (dir) => [dir, '--dry-run'] }],
    'shards rejoin': [{ args: (dir, port) => [dir, '--port', port], thenFails: /shard/ }],
    'shards detach': [{ thenFails: /shard/ }],
    'index list': [inDirectory()],
    'index create': [inDirectory('name', 'name')],
    'index verify': [inDirectory()],
    'index drop': [inDirectory('depth')],
    query: [inDirectory('depth=1')],
    import: [{ args: (dir) => [fileOf('{"key":"a","value":"b"}\n'), '--format', 'jsonl', '--dir', dir] }],
    export: [inDirectory('-')],
    backup: [{ args: (dir) => [dir, fresh()] }],
    restore: ofCopies({ args: (place) => [place, fresh()] }),
    checkpoint: [{ args: (dir) => [dir, fresh()] }],
    doctor: [{}],
    verify: [
      {},
      ...ofCopies({ withoutKey: /only their checksums were checked/ }),
      ...ofCopies({ args: (place) => [place, '--restore'] })
    ],
    'inspect wal': [{}],
    'inspect manifest': [{}],
    'inspect table': [{}],
    'inspect levels': [{}],
    compact: [{}],
    repair: [{}],
    'reset-time': [{}],
    encrypt: [{ args: withNewKey, ofPlain: /Earlier backups.* stay plain/ }],
    rekey: [{ args: withNewKey }],
    decrypt: [{ ofPlain: /was plain already.*No key was checked/s }]
  }

  const bucketRows: Record<string, readonly Row[]> = {
    backup: ofBucket((url) => [source, url]),
    backups: ofBucket((url) => [url]),
    restore: ofBucket((url) => [url, fresh()]),
    verify: [...ofBucket((url) => [url]), ...ofBucket((url) => [url, '--restore'])],
    doctor: ofBucket((url) => [url])
  }
  let source = ''

  const changes = ['encrypt', 'rekey']
  const flags = { '--storage-key-file': storageRows, '--encryption-key-file': bucketRows }

  test('each option for a key has its rows', async () => {
    const optionsOf = (command: Command, path: string): string[] => [
      ...command.options.map(({ long }) => `${path} ${long}`.trim()),
      ...command.commands.flatMap((one) => optionsOf(one, `${path} ${one.name()}`))
    ]
    // These are the private keys of TLS, and the keys of entries.
    const others = / --(key|source-key|keys|keys-only|key-column|notify-keyspace-events)$/
    const found = optionsOf(await createProgram(), '').filter((one) => /--.*(key|crypt)/.test(one) && !others.test(one))
    expect(found.sort()).toEqual(
      [
        ...Object.entries(flags).flatMap(([flag, rows]) => Object.keys(rows).map((name) => `${name} ${flag}`)),
        ...changes.map((name) => `${name} --new-key-file`)
      ].sort()
    )
  })

  async function outcome(args: string[], env: Record<string, string> = {}): Promise<{ ok: boolean; said: string }> {
    // A server changes its process for good.
    const { code, stdout, stderr }: Ended = await (args[0] === 'serve' ? varve : run)(args, { env })
    const said = stdout + stderr
    for (const key of [right, wrong, next]) expect(said).not.toContain(key)
    expect(said).not.toMatch(/UTF-8|\b(encryption|storage)Key\b/)
    return { ok: code === 0, said }
  }
  const saying = (ok: boolean, words: RegExp) => ({ ok, said: expect.stringMatching(words) })

  const cases = Object.entries(flags).flatMap(([flag, rows]) =>
    Object.entries(rows).flatMap(([name, some]) =>
      some.map((row) => [name, flag, row.subject ?? 'database', row] as const)
    )
  )

  test.each(cases)('%s %s: %s', async (name, flag, subject, { args = (place) => [place], ...row }: Row) => {
    using warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    const port = /serve|console|rejoin/.test(name) ? String((await served({ temporary: true, port: 0 })).port) : ''
    if (subject === 'bucket') source = await make('database')
    const [encrypted, plain] = [await copier(subject, right), await copier(subject)]
    const line = (place: string, ...more: string[]): string[] => [...name.split(' '), ...args(place, port), ...more]
    const variable = subject === 'bucket' ? 'VARVE_ARCHIVE_ENCRYPTION_KEY' : 'VARVE_STORAGE_ENCRYPTION_KEY'
    const misnamed = subject === 'bucket' ? 'VARVE_BUCKET_KEY' : 'VARVE_ENCRYPTION_KEY'
    const works = row.thenFails ? saying(false, row.thenFails) : { ok: true }

    for (const given of [
      await outcome(line(encrypted(), flag, fileOf(Buffer.from(right, 'hex')))),
      await outcome(line(encrypted()), { [variable]: right })
    ]) {
      expect.soft(given, 'right').toMatchObject(works)
      expect.soft(given.said, 'right').not.toMatch(/another key|Give its key|was not used|no key/)
    }

    const place = encrypted()
    const before = contentsOf(place)
    const advice = new RegExp(`${flag}|storage.encryption_key_file`)
    expect.soft(await outcome(line(place, flag, fileOf(wrong))), 'wrong').toEqual(saying(false, advice))
    expect.soft(await outcome(line(place, flag, right)), 'as a name').toEqual(saying(false, /not the key itself/))
    expect.soft(await outcome(line(place, flag, fileOf(''))), 'empty file').toEqual(saying(false, /is empty/))
    expect.soft(await outcome(line(place, `--storage-key=${right}`))).toEqual(saying(false, /unknown option/))
    expect
      .soft(await outcome(line(place)), 'missing')
      .toEqual(saying(row.withoutKey !== undefined, row.withoutKey ?? advice))
    expect.soft(contentsOf(place)).toEqual(before)

    expect.soft((await outcome(line(plain()), { [misnamed]: right })).said).toContain(`Name it ${variable}.`)
    // The verification of a copy does not use the key of the server.
    if (name !== 'verify' || row.withoutKey === undefined)
      for (const empty of [variable, `${variable}_FILE`])
        expect
          .soft(await outcome(line(plain()), { [empty]: '' }), empty)
          .toEqual(saying(false, /_KEY(_FILE)? is empty/))
    expect.soft(await outcome(line(plain(), flag, '')), 'empty flag').toMatchObject({ ok: false })
    expect.soft((await outcome(line(plain()))).said, 'none').not.toMatch(/no key to|no key for|is undefined/)
    expect
      .soft(await outcome(line(plain(), flag, fileOf(right))), 'needless')
      .toEqual(
        saying(
          row.ofPlain !== undefined,
          row.ofPlain ?? (flag === '--storage-key-file' ? /not encrypted/ : /without a key for the bucket/)
        )
      )
    expect.soft(warn.mock.calls).toEqual([])
  })

  test.each(changes)('%s with an unchanged, swapped or missing new key', async (name) => {
    const dir = await make('database', right)
    const change = (old: string, ...more: string[]) => outcome([name, dir, '--storage-key-file', fileOf(old), ...more])
    for (const old of [right, wrong]) {
      const ended = await change(old, '--new-key-file', fileOf(right))
      expect(ended).toEqual(saying(true, /The key is unchanged, so keep it/))
      expect(ended.said).not.toMatch(/has the new key|old key|stay plain/)
    }
    expect(await change(right)).toEqual(saying(false, /--new-key-file/))
    expect(await change(right, '--new-key-file', next)).toEqual(saying(false, /not the key itself/))
    const password = fileOf('correct horse battery staple 12\n')
    expect(await change(right, '--new-key-file', password)).toEqual(saying(false, /32 characters.*keep the file/))
    await (await open(dir, { encryptionKey: right })).close()
  })

  test('a command that opens no database says that it has not used the key', async () => {
    const port = String((await served({ temporary: true, port: 0 })).port)
    for (const line of [
      ['export', '-', '--port', port],
      ['backup', '--port', port],
      ['index', 'list', '--port', port],
      ['doctor', fresh()],
      ['doctor', urlOf(await make('archive', right))]
    ])
      expect((await outcome([...line, '--storage-key-file', fileOf(wrong)])).said).toMatch(/was not used/)
  })

  test('verify needs the keys of all backups only with its flag, and finds damage without them', async () => {
    const [dir, backups] = [await make('database'), scratch()]
    for (const [old, key] of [[], [undefined, right], [right, next]]) {
      if (key !== undefined) await lib.rewrite(dir, { encryptionKey: old, newEncryptionKey: key })
      await using db = await open(dir, key === undefined ? {} : { encryptionKey: key })
      await db.backup(backups)
    }
    const verify = (keys: string[], ...more: string[]) =>
      outcome(['verify', backups, ...keys.flatMap((key) => ['--storage-key-file', fileOf(key)]), ...more])
    const configs = [`encryption_key: "${next}"`, `encryption_key_file: ${JSON.stringify(fresh())}`]
    for (const scheduled of [
      await outcome(['verify', backups], { VARVE_STORAGE_ENCRYPTION_KEY: next }),
      await outcome(['verify', backups], { VARVE_STORAGE_ENCRYPTION_KEY_FILE: fresh() }),
      await outcome(['verify', backups, '-f', fileOf(`storage: { ${configs[0]} }`)]),
      await outcome(['verify', urlOf(backups), '-f', fileOf(`storage: { ${configs[0]} }`)]),
      await outcome(['verify', urlOf(backups), '-f', fileOf(`storage: { ${configs[1]} }`)])
    ])
      expect(scheduled).toEqual(saying(true, /only their checksums were checked.*key is not used for backups/s))
    expect(await verify([next, right])).toEqual(saying(false, /Backup 1 .*--allow-plain/))
    expect(await verify([next], '--allow-plain')).toEqual(saying(false, /Backup 2 .*another key/))
    expect(await verify([next, right], '--allow-plain')).toEqual(saying(true, /: 2, plain ones: 1; each encrypted/))
    writeFileSync(filesBelow(backups).find((path) => path.endsWith('.sst')) ?? '', 'damage')
    expect(await verify([wrong])).toEqual(saying(false, /DAMAGED/))
  })
})

describe('calls', () => {
  type Options = Record<string, unknown>
  interface Row {
    readonly subject?: Subject
    readonly option?: string
    readonly call: (place: string, options: Options) => Promise<unknown>
    /** It works on encrypted data without a key. */
    readonly needsNoKey?: boolean
  }

  const opening = (more: Options): Row => ({
    call: async (dir, options) => (await open(dir, { ...more, ...options })).close()
  })
  const ofBucket = (call: Row['call']): Row => ({
    subject: 'bucket',
    call: (place, options) => call(urlOf(place), options)
  })
  const ofCopies = (row: Row): Row[] =>
    (['backups', 'archive'] as const).map((subject) => ({ ...row, subject, option: 'storageKey' }))
  const level = (more: Options): Row => ({
    call: async (dir, options) => {
      const db = new VarveLevel(dir, { ...more, ...options })
      await db.open().finally(() => db.close())
    }
  })

  const rows: Record<string, readonly Row[]> = {
    open: [opening({}), opening({ readOnly: true }), opening({ shared: true })],
    verify: [{ call: lib.verify }],
    repair: [{ call: lib.repair }],
    resetTime: [{ call: lib.resetTime }],
    changeKey: [{ call: (dir, options) => lib.changeKey(dir, { ...options, newEncryptionKey: next } as never) }],
    rewrite: [{ call: (dir, options) => lib.rewrite(dir, { ...options, newEncryptionKey: next }) }],
    restore: [
      ...ofCopies({ call: (place, options) => lib.restore(place, fresh(), options) }),
      ofBucket((url, options) => lib.restore(url, fresh(), options))
    ],
    verifyBackup: [...ofCopies({ call: lib.verifyBackup, needsNoKey: true }), ofBucket(lib.verifyBackup)],
    backups: [ofBucket(lib.backups)],
    archiveSpans: [ofBucket(lib.archiveSpans)],
    pruneBackups: [ofBucket((url, options) => lib.pruneBackups(url, { ...options, keep: 1 }))],
    'db.backup': [
      ofBucket(async (url, options) => {
        await using db = await open(scratch())
        await db.backup(url, options)
      })
    ],
    VarveLevel: [level({}), level({ multithreading: true }), { call: (dir, given) => VarveLevel.repair(dir, given) }],
    KeyvVarve: [
      {
        call: (path, options) => {
          const store = new KeyvVarve({ path, open: options })
          return store.get('lake').finally(() => store.disconnect())
        }
      }
    ],
    varveDriver: [
      {
        call: async (path, options) => {
          const driver = varveDriver({ path, open: options })
          expect(JSON.stringify(driver.options)).not.toContain(options['encryptionKey'] || 'no key')
          await Promise.resolve(driver.getItem('lake')).finally(() => driver.dispose?.())
        }
      }
    ],
    serve: [
      {
        option: 'encryption_key',
        call: async (path, storage) => (await serve({ path, config: { storage } })).close()
      }
    ]
  }

  test('each function has its rows, or takes no key', () => {
    const functions = Object.entries(lib).filter(([name, value]) => typeof value === 'function' && /^[a-z]/.test(name))
    expect(functions.map(([name]) => name).filter((name) => !(name in rows))).toEqual(['createMemoryBudget', 'destroy'])
  })

  /** The code and message of an error and its cause, and the warnings. */
  async function outcome(call: () => Promise<unknown>): Promise<{ ok: boolean; said: string }> {
    using warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    const error = await call().then(
      () => undefined,
      (thrown: Error) => thrown
    )
    const errors = ([error, error?.cause] as (lib.VarveError | undefined)[]).filter((one) => one !== undefined)
    const said = [...errors.map(({ code, message }) => `${code} ${message}`), ...warn.mock.calls.flat()].join('\n')
    for (const key of [right, wrong, next]) expect(said).not.toContain(key)
    return { ok: error === undefined, said }
  }
  const silent = { ok: true, said: '' }
  const refused = { ok: false, said: expect.stringMatching(/VARVE_(ENCRYPTION_KEY|INVALID_ARGUMENT)/) }

  const cases = Object.entries(rows).flatMap(([name, some]) =>
    some.map((row) => [name, row.subject ?? 'database', row] as const)
  )

  test.each(cases)('%s: %s', async (name, subject, { call, option = 'encryptionKey', ...row }) => {
    const [encrypted, plain] = [await copier(subject, right), await copier(subject)]
    const given = (place: string, options: Options) => outcome(() => call(place, options))
    const texts = [Buffer.from(`${right}\n`), Buffer.from(`\ufeff${right}\r\n`)]
    for (const key of name === 'serve' ? [right] : [right, Buffer.from(right, 'hex'), ...texts])
      expect.soft(await given(encrypted(), { [option]: key }), 'right').toEqual(silent)

    const place = encrypted()
    const before = contentsOf(place)
    for (const key of [wrong, '', null, right.slice(1)])
      expect.soft(await given(place, { [option]: key }), `wrong: ${key}`).toEqual(refused)
    expect.soft(await given(place, {}), 'missing').toEqual(row.needsNoKey ? silent : refused)
    expect.soft(contentsOf(place)).toEqual(before)

    expect.soft(await given(plain(), { [option]: right }), 'needless').toEqual(refused)
    const unset = await given(plain(), { [option]: undefined })
    expect.soft(unset, 'undefined').toEqual(['changeKey', 'db.backup'].includes(name) ? refused : silent)
    expect.soft(await given(encrypted(), { [option]: undefined }), 'undefined, but needed').toEqual(refused)
    for (const misnamed of ['encryptionkey', 'encryption-key', 'key', 'password'])
      expect.soft((await given(plain(), { [misnamed]: right })).said, misnamed).toContain(misnamed)
  })

  test.each([lib.changeKey, lib.rewrite])('%o warns of an unchanged or swapped key', async (change) => {
    for (const encryptionKey of [right, wrong]) {
      const dir = await make('database', right)
      const call = async () =>
        expect(await change(dir, { encryptionKey, newEncryptionKey: right })).toMatchObject({ isKeyUnchanged: true })
      expect(await outcome(call)).toEqual({ ok: true, said: expect.stringContaining('its key is unchanged') })
    }
  })

  test('only a verification with the key finds a forged catalogue', async () => {
    const backups = await make('backups', right)
    const path = join(backups, 'backups', '000001.catalogue')
    const line = JSON.parse(String(contentOfFile(readFileSync(path))))
    line.outline.createdMs++
    writeFileSync(path, checkedLine(Buffer.from(JSON.stringify(line))))
    expect(await lib.verifyBackup(backups)).toMatchObject({ ok: true, encryption: { isKeyChecked: false } })
    expect(await lib.verifyBackup(backups, { storageKey: right })).toMatchObject({ ok: false })
  })

  const undefinedKey = { encryptionKey: undefined }
  const unset = { ok: false, said: expect.stringMatching(/^VARVE_INVALID_ARGUMENT .* is undefined.*\.\.\.\(key && /m) }

  test.each<readonly [string, Row | undefined]>([
    ...['open', 'VarveLevel', 'KeyvVarve', 'varveDriver'].map((name) => [name, rows[name]?.[0]] as const),
    ['shared', opening({ shared: true })],
    ['restoreIfMissing', opening({ archive: { url: urlOf(scratch()), restoreIfMissing: true } })]
  ])('%s creates no database with an undefined key', async (_, row) => {
    const path = fresh()
    expect(await outcome(async () => row?.call(path, undefinedKey))).toEqual(unset)
    expect(existsSync(path)).toBe(false)
  })

  test('an undefined key is refused for a copy that would be plain', async () => {
    const [plain, encrypted] = [await make('database'), await make('database', right)]
    const archive = { url: urlOf(fresh()), ...undefinedKey }
    expect(await outcome(() => open(plain, { archive }))).toEqual(unset)
    expect(await outcome(() => open({ temporary: true, ...undefinedKey }))).toEqual(unset)
    const backups = await make('backups')
    expect(await outcome(() => lib.restore(backups, fresh(), { storageKey: undefined, allowPlain: true }))).toEqual(
      unset
    )
    await using db = await open(encrypted, { encryptionKey: right, archive })
    expect(await outcome(() => db.backup(fresh(), undefinedKey))).toEqual(silent)
  })
})
