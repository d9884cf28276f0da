// Valid arguments for every function of the addon, created for each call.
import native from '#native'
import { isLinux } from '../../support/skip.ts'
import { emptyLog, facts, idOf, lifeOf, noBytes, tableOptions } from './database.ts'
import { contract, frameOf } from './frames.ts'
import { stepped } from './jobs.ts'

/** Objects of every kind, on a stepped executor and a file system in memory. */
export interface NativeObjects {
  readonly executor: native.Executor
  readonly fs: native.FileSystem
  readonly encrypted: native.FileSystem
  readonly engine: native.Engine
  readonly memtable: native.Memtable
  readonly sorter: native.Sorter
  readonly table: native.Table
  readonly segment: native.Segment
  readonly scan: native.Scan
  readonly file: native.AppendFile
  /** Not a live handle on systems without a reactor. */
  readonly reactor: native.Reactor
  readonly port: native.Port
  readonly alarm: native.ReadAlarm
  readonly position: native.PositionFile
  readonly tail: native.Tail
}

const garbageFacts: native.GarbageFacts = { snapshots: [1], expiredMs: 1, damaged: [2], withMemtables: true }

export function createObjects(): NativeObjects {
  const executor = native.steppedExecutor(0)
  const fs = native.memoryFileSystem()
  const engine = native.createEngine(executor, fs, 1 << 16)
  const memtable = native.createMemtable(engine, 1000)
  native.setView(engine, memtable, [], [])
  native.openWal(engine, emptyLog, noBytes)
  stepped(executor, native.makeDirectory(executor, fs, '/d'))
  const first = stepped(executor, native.createSegment(engine, '/d/1.wal', 4096))
  native.activateSegment(engine, first, 1, idOf(1), lifeOf(1))
  const frame = frameOf([{ put: 'key', value: 'value' }])
  native.write(engine, frame.bytes, frame.payloadBytes, frame.operations, 1)
  const output = { path: '/d/1.sst', id: idOf(1) }
  stepped(executor, native.flushJob(engine, { memtables: [memtable], output, table: tableOptions, facts }))
  return {
    executor,
    fs,
    encrypted: native.encryptedFileSystem(fs),
    engine,
    sorter: native.createSorter(engine, '/d/runs'),
    memtable,
    table: stepped(executor, native.openTable(engine, '/d/1.sst', 1, idOf(1))).table,
    segment: stepped(executor, native.createSegment(engine, '/d/2.wal', 4096)),
    scan: native.openScan(engine, 0, 0, null, null, -1, 0),
    file: stepped(executor, native.openAppend(executor, fs, '/d/log', 1)),
    port: native.openPort(engine, 'shared', true, () => {}) as native.Port,
    alarm: native.openReadAlarm(engine, () => {}),
    position: native.openPositionFile(fs, '/d/POSITION', true),
    tail: native.openTail(fs, '/d/1.wal', 1, 1) as native.Tail,
    reactor: isLinux ? native.openReactor(() => {}) : (0 as native.Reactor)
  }
}

export function releaseObjects(objects: NativeObjects): void {
  const { position, tail, port, reactor, scan, file, segment, table, memtable, engine, fs, executor } = objects
  for (const handle of [
    objects.sorter,
    objects.encrypted,
    objects.alarm,
    position,
    tail,
    port,
    reactor,
    scan,
    file,
    segment,
    table,
    memtable,
    engine,
    fs,
    executor
  ]) {
    try {
      native.release(handle)
    } catch {
      // The tested call was `release`.
    }
  }
}

/** The exported functions. The enums of index.d.cts only exist as types. */
export type FunctionName = Exclude<keyof typeof native, 'Answer' | 'Tier'>
type Make = (objects: NativeObjects) => readonly unknown[]
const bytes = (length: number): Uint8Array => new Uint8Array(length)
const path: Make = ({ executor, fs }) => [executor, fs, '/d/file']
const write: Make = ({ engine }) => {
  const frame = frameOf([{ put: 'key', value: 'other' }])
  return [engine, frame.bytes, frame.payloadBytes, frame.operations, 2]
}
const lookup: Make = ({ engine }) => [engine, 0, 'key', -1, 0, 2]

export const reactorFunctions: readonly FunctionName[] = [
  'openReactor',
  'descriptorOf',
  'hasEvents',
  'lendConnection',
  'borrowConnection',
  'duplicateSocket',
  'listen',
  'stopListening',
  'takeEvents',
  'writeConnection',
  'writeParts',
  'waitingBytes',
  'setReading',
  'setKeepAlive',
  'corkConnection',
  'finishConnection',
  'closeConnection',
  'addressesOf'
]

export const validArguments: Record<FunctionName, Make> = {
  addReceiver: () => [() => {}],
  drain: () => [],
  keepAlive: () => [1, true],
  release: ({ scan }) => [scan],
  about: () => [contract],
  setTimer: () => [1, false, () => {}],
  cancelTimer: () => [1],
  setImmediate: () => [() => {}],
  nowMs: () => [],
  crc32c: () => [bytes(10), 0],
  preferHugePages: () => [bytes(10)],
  fillRandom: () => [bytes(10)],
  freeBuffer: () => [new ArrayBuffer(10)],
  returnFreeMemory: () => [],
  threadExecutor: () => [1, 1],
  steppedExecutor: () => [1],
  step: ({ executor }) => [executor],
  queuedLanes: ({ executor }) => [executor],
  cancel: () => [1],
  waitForJob: ({ executor, file }) => [native.append(executor, file, bytes(1))],
  throttle: () => [1, 1],
  progress: () => [1],
  posixFileSystem: () => [],
  memoryFileSystem: () => [],
  readFile: (objects) => [...path(objects), 1000],
  readRange: (objects) => [...path(objects), 1, 4],
  probeRange: (objects) => [...path(objects), 1, 4],
  writeFile: (objects) => [...path(objects), bytes(10)],
  rename: (objects) => [...path(objects), '/d/to'],
  link: (objects) => [...path(objects), objects.fs, '/d/to'],
  unlink: path,
  makeDirectory: path,
  removeDirectory: path,
  syncDirectory: path,
  list: path,
  stat: path,
  diskSpace: path,
  diskSpaceNow: ({ fs }) => [fs, '/d'],
  syncMethod: path,
  lock: (objects) => [...path(objects), true, 'owner'],
  renewLock: ({ executor, fs }) => [executor, stepped(executor, native.lock(executor, fs, '/d/LOCK', false, ''))],
  makeAbsolute: ({ fs }) => [fs, '/d'],
  holdDirectory: ({ executor, fs }) => [executor, fs, '/d'],
  openAppend: (objects) => [...path(objects), 1],
  append: ({ executor, file }) => [executor, file, bytes(10)],
  appendNow: ({ fs }) => [fs, '/d/log', bytes(10)],
  checksumFile: ({ executor, fs }) => [executor, fs, '/d/1.sst'],
  copyFile: ({ executor, fs }) => [executor, fs, '/d/1.sst', fs, '/d/copy'],
  identifyTable: ({ executor, fs }) => [executor, fs, '/d/1.sst'],
  salvageTable: ({ executor, fs }) => {
    const output = { path: '/d/4.sst', id: idOf(4) }
    return [executor, fs, { path: '/d/1.sst', id: idOf(1), output, table: tableOptions }]
  },
  salvageWal: ({ engine, memtable }) => {
    const flushed = { flushedIndex: 0, flushedTerm: 0, flushedSequence: 0, flushedTimeMs: 0 }
    const segments = [{ path: '/d/1.wal', number: 1 }]
    return [
      engine,
      { segments, ...flushed, syncedIndex: 0, isEndKnown: true, lastIndex: 1000, fromStart: true, memtable }
    ]
  },
  adoptWal: ({ engine }) => [engine, engine],
  holdView: ({ engine }) => [engine],
  firstValue: ({ engine }) => [engine, 0, 'k', 1],
  indexPage: ({ engine }) => [
    ...[engine, 0, 0, false, bytes(1), null, -1, 1, 2],
    ...[bytes(100), bytes(100), new Uint32Array(4), bytes(100), 50, new Int32Array(2)]
  ],
  openPort: ({ engine }) => [engine, 'not shared', false, () => {}],
  refPort: ({ port }) => [port, false],
  postMessage: ({ port }) => [port, 0, 'text', bytes(10)],
  takeMessages: ({ port }) => [port],
  catchUp: ({ port }) => [port],
  pinLatest: ({ port }) => [port, 1],
  pin: ({ port }) => [port, 1, 1],
  unpin: ({ port }) => [port, 1, 1],
  sharedPins: ({ port }) => [port, 1],
  encryptedFileSystem: ({ fs }) => [fs],
  setFileKey: ({ encrypted }) => [encrypted, bytes(32), bytes(10)],
  pagedBytes: () => [5000],
  seal: () => [bytes(32), bytes(3), bytes(10)],
  unseal: () => [bytes(32), bytes(3), bytes(40)],
  sealJob: ({ executor }) => [executor, bytes(32), bytes(3), bytes(10)],
  unsealJob: ({ executor }) => [executor, bytes(32), bytes(3), bytes(40)],
  isCipherAccelerated: () => [],
  auditNonces: () => [],
  openFileNow: ({ fs }) => [fs, '/d/file', true],
  fileSizeNow: ({ position }) => [position],
  readAtNow: ({ position }) => [position, 0, bytes(10)],
  writeAtNow: ({ position }) => [position, 0, bytes(10)],
  listNow: ({ fs }) => [fs, '/d'],
  readFileNow: ({ fs }) => [fs, '/d/log', 1000],
  openTableNow: ({ engine }) => [engine, '/d/1.sst', 1, idOf(1)],
  openPositionFile: ({ fs }) => [fs, '/d/POSITION', false],
  writePositionFile: ({ position }) => [position, new Float64Array(3)],
  readPositionFile: ({ position }) => [position, new Float64Array(3)],
  openTail: ({ fs }) => [fs, '/d/1.wal', 1, 0],
  applyLongRecordJob: ({ engine, tail }) => [engine, tail],
  applyTail: ({ engine, tail }) => [engine, tail, 2, 1000, new Float64Array(2)],
  memoryCrash: ({ fs }) => [fs, 1],
  memoryKill: ({ fs }) => [fs],
  memoryFaults: ({ fs }) => [fs, { atCall: 0 }],
  memoryCalls: ({ fs }) => [fs],
  memoryCapacity: ({ fs }) => [fs, 0],
  memoryCold: ({ fs }) => [fs, false],
  memoryDropPageCache: ({ fs }) => [fs, 2],
  memoryWaits: ({ fs }) => [fs],
  memoryDump: ({ fs }) => [fs, '/d/1.wal'],
  memoryOverwrite: ({ fs }) => [fs, '/d/1.wal', bytes(10)],
  memoryDigest: ({ fs }) => [fs],
  createCache: () => [1000],
  createEngine: ({ executor, fs }) => [executor, fs, 1000],
  setCacheBytes: ({ engine }) => [engine, 1000],
  engineStats: ({ engine }) => [engine],
  createMemtable: ({ engine }) => [engine, 1000],
  memtableStats: ({ memtable }) => [memtable],
  openTable: ({ engine }) => [engine, '/d/1.sst', 1, idOf(1)],
  listTables: ({ engine }) => [engine, { tables: [] }],
  listTablesNow: ({ engine }) => [engine, { tables: [] }],
  limitOpenFiles: ({ fs }) => [fs, 1000],
  tableUses: ({ table }) => [table],
  tableOffset: ({ table }) => [table, bytes(3)],
  findCoveredTables: ({ engine }) => [engine, { ...garbageFacts, seed: 1 }],
  takeReadWork: ({ engine }) => [engine],
  openReadAlarm: ({ engine }) => [engine, () => {}],
  setReadAlarm: ({ alarm }) => [alarm, 1000],
  sampleExpiries: ({ engine, memtable }) => [engine, memtable],
  sampleGarbage: ({ engine }) => [engine, { ...garbageFacts, tables: [1], blocks: 8 }],
  verifyTable: ({ table }) => [table],
  setView: ({ engine, memtable, table }) => [engine, memtable, [], [[table]]],
  openWal: ({ engine }) => [engine, emptyLog, noBytes],
  walState: ({ engine }) => [engine],
  visibleSequence: ({ engine }) => [engine],
  walMembership: ({ engine }) => [engine],
  resetWal: ({ engine }) => [engine, { index: 1, term: 1, sequence: 1, timeMs: 1 }, noBytes],
  createSegment: ({ engine }) => [engine, '/d/3.wal', 4096],
  recycleSegment: ({ engine }) => [engine, '/d/1.wal', 4096],
  activateSegment: ({ engine, segment }) => [engine, segment, 2, idOf(2), lifeOf(2)],
  segmentBytes: ({ segment }) => [segment],
  walSizes: ({ engine }) => [engine],
  trimWal: ({ engine }) => [engine, 0],
  closeWalFiles: ({ engine }) => [engine],
  write,
  writeJob: write,
  waitForWrites: ({ engine }) => [engine],
  holdsHeads: () => [bytes(0)],
  appendRecord: ({ engine }) => {
    const frame = frameOf([{ put: 'key', value: 'other' }])
    return [engine, 1, 1, 0, 2, frame.operations, frame.bytes, frame.payloadBytes, 0]
  },
  applyRecords: ({ engine }) => [engine, 1, 1],
  syncJob: ({ engine }) => [engine, true],
  syncNow: ({ engine }) => [engine],
  holdWrites: ({ engine }) => [engine, true],
  pauseForSync: () => [1],
  readRecords: ({ engine }) => [engine, 1, 1000],
  packRecords: ({ engine }) => [engine, 1, 1, 1000, 10],
  unpackRecords: ({ executor, memtable }) => {
    const after = { index: 1, term: 1, sequence: 1, timeMs: 1 }
    return [executor, bytes(0), { ...after, bodyCrc: 0, sequenceMax: 10, timeMsMax: 10, memtable }]
  },
  md5: ({ executor }) => [executor, [bytes(3)]],
  recordTerm: ({ engine }) => [engine, 1],
  truncateAfter: ({ engine }) => [engine, 1],
  dropSegments: ({ engine }) => [engine, 1],
  replayJob: ({ executor, fs }) => {
    const engine = native.createEngine(executor, fs, 1000)
    const request = {
      segments: [{ path: '/d/1.wal', number: 1, id: idOf(1), endOffset: 0 }],
      flushedIndex: 0,
      flushedTerm: 0,
      flushedSequence: 0,
      flushedTimeMs: 0,
      syncedIndex: 0,
      applyTo: 1000,
      memtable: native.createMemtable(engine, 1000),
      isOwner: true
    }
    return [engine, request]
  },
  restartJob: ({ engine, segment }) => [engine, { segment, number: 2, id: idOf(2), life: lifeOf(2), flushedIndex: 0 }],
  resumeWal: ({ executor, fs, engine: writer }) => {
    stepped(executor, native.trimWal(writer, 0))
    const engine = native.createEngine(executor, fs, 1000)
    const flushed = { flushedIndex: 0, flushedTerm: 0, flushedSequence: 0, flushedTimeMs: 0, syncedIndex: 0 }
    const request = { segments: [{ path: '/d/1.wal', number: 1 }], ...flushed, isOwner: true }
    stepped(executor, native.replayJob(engine, { ...request, memtable: native.createMemtable(engine, 1000) }))
    return [engine, 1000]
  },
  describeSegment: ({ executor, fs }) => [executor, fs, '/d/1.wal'],
  get: (objects) => [...lookup(objects), bytes(100), 0],
  getBytes: (objects) => [...lookup(objects), bytes(100), 0],
  getText: lookup,
  has: lookup,
  getJob: ({ engine }) => [engine, 0, 'key', -1, 1],
  getEntry: (objects) => [...lookup(objects), new Float64Array(3), bytes(100), 0],
  getLongEntryJob: ({ engine }) => [engine, 0, 'key', -1, 1, true],
  cacheKeysJob: ({ engine }) => [engine, 0, ['key'], -1, 1, 0],
  getEntryJob: ({ engine }) => [engine, 0, 'key', -1, 1, true],
  getMany: ({ engine }) => {
    const keys = Buffer.from('keykeykey')
    const sizes = new Uint32Array([3, 3, 3])
    return [engine, 0, keys, sizes, 0, 3, -1, 0, 2, [bytes(10), bytes(10)], 10, new Int32Array(3)]
  },
  getRespEncoded: ({ engine }) => {
    const spans = new Uint32Array([0, 3, 3, 3])
    return [engine, 0, -1, 1, 2, Buffer.from('keykey'), spans, 0, 2, bytes(100), bytes(5), new Uint32Array(2)]
  },
  encodePuts: () => [bytes(200), 10, 0, Buffer.from('keyvalue'), new Uint32Array([0, 3, 3, 5]), 0, 1],
  openScan: ({ engine }) => [engine, 0, 0, bytes(1), bytes(2), -1, 0],
  scanPage: ({ scan }) => [scan, 2, bytes(100), bytes(100), 0, new Uint32Array(20), 10, new Uint32Array(5)],
  scanPageJob: ({ scan }) => [scan, 100, 100, 10],
  scanCount: ({ scan }) => [scan, 2, 10, new Float64Array(2)],
  scanNearestJob: ({ scan }) => [scan, 0, new Uint8Array(8), 1],
  vectorDistance: () => [0, new Uint8Array(8), new Uint8Array(8)],
  scanCountJob: ({ scan }) => [scan, 10],
  takeCounted: ({ scan }) => [scan, new Float64Array(3)],
  checkRange: ({ engine }) => [engine, 0, bytes(1), bytes(2), -1, 1, 2, 10, new Float64Array(2)],
  checkRangeJob: ({ engine }) => [engine, 0, bytes(1), bytes(2), -1, 1, 10],
  listEntries: ({ engine }) => [engine, 0, bytes(1), bytes(2), -1, 1, 10],
  scanSeek: ({ scan }) => [scan, bytes(3)],
  scanRefresh: ({ scan }) => [scan],
  createSorter: ({ engine }) => [engine, '/d/runs'],
  sortRun: ({ engine, sorter }) => [engine, sorter, bytes(0)],
  divideRuns: ({ engine, sorter }) => [engine, sorter, 1000],
  readRunBlock: ({ engine, sorter }) => [engine, sorter, 0],
  loadJob: ({ engine, sorter }) => {
    const output = { path: '/d/2.sst', id: idOf(2) }
    return [engine, { sorter, partition: 0, sequence: 1, usesFlushLane: true, output, table: tableOptions, facts }]
  },
  flushJob: ({ engine, memtable }) => {
    const output = { path: '/d/2.sst', id: idOf(2) }
    return [engine, { memtables: [memtable], output, table: tableOptions, facts }]
  },
  openReactor: () => [() => {}],
  descriptorOf: ({ reactor }) => [reactor],
  hasEvents: ({ reactor }) => [native.descriptorOf(reactor)],
  lendConnection: ({ reactor }) => [reactor, 0],
  borrowConnection: ({ reactor }) => [reactor, native.descriptorOf(native.openReactor(() => {}))],
  duplicateSocket: ({ reactor }) => [native.descriptorOf(reactor)],
  listen: ({ reactor }) => [reactor, '127.0.0.1', 0, 10],
  stopListening: ({ reactor }) => [reactor],
  takeEvents: ({ reactor }) => [reactor, bytes(100), 10, new Int32Array(30)],
  writeConnection: ({ reactor }) => [reactor, 0, bytes(10)],
  writeParts: ({ reactor }) => [reactor, bytes(10), new Uint32Array([0, 5, 1, 10]), 2],
  waitingBytes: ({ reactor }) => [reactor, 0],
  setReading: ({ reactor }) => [reactor, 0, true],
  setKeepAlive: ({ reactor }) => [reactor, 0, 300],
  corkConnection: ({ reactor }) => [reactor, 0],
  finishConnection: ({ reactor }) => [reactor, 0],
  closeConnection: ({ reactor }) => [reactor, 0],
  addressesOf: ({ reactor }) => [reactor, 0],
  valueGcJob: ({ engine, table }) => {
    const output = { path: '/d/3.sst', id: idOf(3) }
    return [engine, { files: [table], runs: [[table]], output, table: tableOptions }]
  },
  compactJob: ({ engine, table }) => {
    const outputs = [{ path: '/d/3.sst', id: idOf(3) }]
    const rest = { outputBytesMax: 1000, cutAfter: [bytes(2)], table: tableOptions, facts }
    return [engine, { runs: [[table]], outputs, ...rest }]
  }
}
