// The table that defines which folder may import which. A folder in the table includes its subfolders, so only a new
// folder at the top of a layer needs an entry. The entries `lib` and `native` concern only the files directly
// in these folders.

export interface Group {
  readonly name: string
  readonly files: RegExp
  readonly imports: readonly string[]
}

const native = (...folders: string[]): string[] => folders.map((folder) => `native/core/${folder}`)

const below = (folder: string, names: string): string[] => names.split(/\s+/).map((name) => `${folder}/${name}`)
const lib = (folders: string): string[] => below('lib', folders)
const internal = (files: string): string[] => below('lib/internal', files).map((path) => `${path}.ts`)
const server = (folders: string): string[] => below('server', folders)
const base = (folders: string): string[] => below('server/base', folders)
const core = (folders: string): string[] => below('server/core', folders)
const commands = (folders: string): string[] => below('server/core/commands', folders)
const cluster = (folders: string): string[] => below('server/cluster', folders)
const tooling = (folders: string): string[] => below('server/tooling', folders)

/** The folders of server/, lowest first. Each imports only earlier ones, with all of its subfolders. */
export const serverLayers: readonly string[] = server(
  'base core client cluster http start simulation tooling migration cli cli.ts'
)

/** What every definition of a command may use. */
const forCommands = [
  'lib',
  ...internal('base collections'),
  ...base('protocol topology'),
  ...core('store auth services commands/base')
]

/** What the import and the export of data may use. */
const forTransfers = [
  'lib',
  ...internal('base collections store tools'),
  ...base('protocol rdb files net topology config'),
  ...core('store auth lua commands execute'),
  ...commands('base import hyperloglog'),
  ...cluster('shards/copies'),
  ...server('start'),
  ...tooling('terminal local connection')
]

/** For each folder, the other folders that its files may import. The lowest layers come first. */
const layers: Readonly<Record<string, readonly string[]>> = {
  'lib/base': [],
  'lib/bytes': lib('base'),
  'lib/disk': lib('base'),
  'lib/names': lib('base'),
  'lib/options': lib('base bytes'),
  'lib/collections/structures': lib('base bytes'),
  // The classes of collections that users hold, also in `varve/client`.
  'lib/collections/api': lib('base bytes collections/structures'),
  'lib/json': lib('base collections/structures'),
  'lib/engine/log': lib('base bytes disk'),
  'lib/engine/tree': lib('base disk options'),
  'lib/engine/compaction': lib('base disk options engine/log engine/tree'),
  'lib/engine/read': lib('base bytes disk collections/structures engine/tree'),
  'lib/engine/write': lib(
    'base bytes disk options collections/structures engine/log engine/tree engine/compaction engine/read'
  ),
  'lib/engine/load': lib('base bytes disk options engine/log engine/tree engine/compaction engine/write'),
  'lib/indexes': lib('base bytes disk json collections/structures engine/read engine/write engine/load'),
  'lib/changes': lib('base bytes disk collections/structures engine/log engine/tree engine/read engine/write indexes'),
  'lib/collections/waits': lib('base engine/write'),
  'lib/collections/calls':
    lib(`base bytes disk options collections/structures collections/api engine/tree engine/read engine/write
    collections/waits`),
  'lib/eviction':
    lib(`base bytes disk options collections/structures engine/log engine/tree engine/compaction engine/read
    engine/write collections/calls`),
  'lib/backup/buckets': lib('base disk names options'),
  'lib/backup/copies': lib('base disk options engine/tree backup/buckets'),
  'lib/backup/archive': lib(
    'base disk options engine/log engine/tree engine/compaction changes backup/buckets backup/copies'
  ),
  'lib/repair/files': lib('base disk options engine/log engine/tree backup/copies'),
  'lib/components':
    lib(`base disk options engine/log engine/tree engine/compaction engine/read engine/write indexes changes
    collections/calls eviction backup/buckets backup/copies backup/archive`),
  'lib/backup': lib('base bytes disk options engine/write backup/copies backup/archive'),
  'lib/sharing/readers': lib('base disk options engine/log engine/tree engine/read indexes changes components'),
  'lib/sharing/rpc':
    lib(`base bytes disk options collections/structures collections/api engine/log engine/tree engine/read engine/write
    changes collections/calls eviction components`),
  'lib/sharing/threads': lib(
    'base disk options engine/tree engine/compaction engine/read indexes components sharing/rpc'
  ),
  'lib/sharing/processes':
    lib(`base disk options engine/log engine/tree engine/read engine/write indexes backup/copies components
    sharing/rpc sharing/readers`),
  'lib/database':
    lib(`base bytes disk options collections/structures engine/log engine/tree engine/compaction engine/read
    engine/write engine/load indexes changes collections/waits collections/calls eviction backup/copies components
    sharing/readers sharing/rpc sharing/threads sharing/processes`),
  'lib/repair': lib(`base disk options collections/structures engine/log engine/tree engine/read engine/write
    engine/compaction indexes collections/calls backup/copies repair/files components database`),
  // The storage of a cluster member. Its write-ahead log is the log of the Raft group.
  'lib/member':
    lib(`base bytes disk options collections/structures engine/log engine/tree engine/read engine/write backup/copies backup/archive
    indexes components database`),
  // lib/index.ts, the public API.
  lib: lib(`base bytes options collections/api engine/read engine/write indexes changes collections/calls eviction
    backup/copies backup/archive repair/files components backup database repair`),
  'lib/adapters': ['lib', ...lib('base bytes options')],

  // The entry files, which have what the server needs beyond the public API.
  'lib/internal/base.ts': lib('base bytes'),
  'lib/internal/workspace.ts': lib('engine/write'),
  'lib/internal/collections.ts': lib('collections/structures collections/waits collections/calls'),
  'lib/internal/client.ts': lib('base collections/api indexes'),
  'lib/internal/store.ts': lib('base bytes disk engine/write changes database'),
  'lib/internal/eviction.ts': lib('eviction database'),
  'lib/internal/names.ts': lib('names'),
  'lib/internal/json.ts': lib('json'),
  'lib/internal/indexes.ts': lib('indexes'),
  'lib/internal/member.ts': lib('member'),
  'lib/internal/tools.ts': lib('base bytes disk options collections/calls backup/buckets backup database repair'),

  'server/base/protocol': internal('base'),
  'server/base/rdb': internal('base collections json'),
  'server/base/files': internal('tools'),
  'server/base/net': internal('base'),
  'server/base/peers': internal('base'),
  'server/base/topology': [...internal('base names'), ...base('net peers')],
  'server/base/config': [...internal('base tools'), ...base('net')],

  'server/core/backup': ['lib', ...internal('base store'), ...base('files')],
  'server/core/store': [
    'lib',
    ...internal('base workspace collections store eviction indexes'),
    ...base('protocol net topology')
  ],
  'server/core/auth': [...internal('base'), ...base('protocol net'), ...core('store')],
  'server/core/services': [
    'lib',
    ...internal('base workspace collections eviction indexes'),
    ...base('protocol peers topology'),
    ...core('store auth')
  ],
  'server/core/lua': [...internal('base'), ...base('protocol'), ...core('store')],
  'server/core/logging': [...base('protocol config'), ...core('services lua')],
  'server/core/commands/base': [
    'lib',
    ...internal('base workspace collections indexes'),
    ...base('protocol topology'),
    ...core('backup store auth services lua')
  ],
  'server/core/commands/strings': forCommands,
  'server/core/commands/bitmaps': forCommands,
  'server/core/commands/hashes': forCommands,
  'server/core/commands/lists': forCommands,
  'server/core/commands/sets': forCommands,
  'server/core/commands/sorted-sets': forCommands,
  'server/core/commands/streams': forCommands,
  'server/core/commands/geo': [...forCommands, ...commands('sorted-sets')],
  'server/core/commands/hyperloglog': forCommands,
  'server/core/commands/json': [...forCommands, ...internal('json')],
  'server/core/commands/keys': [...forCommands, ...internal('names'), ...base('rdb net'), ...commands('json')],
  'server/core/commands/search': [...forCommands, ...internal('indexes json'), ...commands('geo keys')],
  'server/core/commands/sync': [...forCommands, ...base('rdb'), ...core('lua')],
  'server/core/commands/import': [...forCommands, ...commands('json streams')],
  'server/core/commands/indexes': [...forCommands, ...internal('indexes')],
  'server/core/commands/sessions': forCommands,
  'server/core/commands/pubsub': forCommands,
  'server/core/commands/cluster': forCommands,
  'server/core/commands/transactions': [...forCommands, ...commands('keys strings')],
  'server/core/commands/scripting': [...forCommands, ...core('lua'), ...commands('keys')],
  'server/core/commands/server': [...forCommands, ...base('config'), ...core('backup'), ...commands('cluster')],
  'server/core/commands/connection': [...forCommands, ...commands('pubsub server')],
  // The tables of all commands.
  'server/core/commands': [
    ...forCommands,
    ...commands(`strings bitmaps hashes lists sets sorted-sets streams geo hyperloglog json keys sessions pubsub cluster
      transactions scripting server connection indexes search sync import`)
  ],
  'server/core/execute': [
    ...forCommands,
    ...internal('workspace store indexes'),
    ...base('net'),
    ...core('lua commands'),
    ...commands('sessions pubsub connection import')
  ],
  'server/core/connection': [
    ...internal('base'),
    ...base('protocol net'),
    ...core('store auth services commands execute'),
    ...commands('base')
  ],
  'server/core/threads': [
    'lib',
    ...internal('base workspace collections'),
    ...base('protocol net config'),
    ...core('store auth services commands execute connection'),
    ...commands('base')
  ],

  'server/client': [...internal('base names workspace client'), ...base('protocol net topology'), ...core('store')],

  'server/cluster/raft': [],
  'server/cluster/transport': [...internal('base names'), ...base('net peers'), ...cluster('raft')],
  'server/cluster/snapshots': [...internal('base member'), ...base('peers topology'), ...cluster('raft transport')],
  'server/cluster/member': [
    'lib',
    ...internal('base names workspace collections store member indexes'),
    ...base('protocol files net peers topology'),
    ...core('store'),
    ...cluster('raft transport snapshots')
  ],
  'server/cluster/forwarding': [
    ...internal('base'),
    ...base('protocol peers topology'),
    ...core('store auth services execute connection'),
    ...commands('base pubsub cluster')
  ],
  'server/cluster/shards/copies': ['lib', ...internal('base tools indexes'), ...base('topology'), ...core('store')],
  'server/cluster/shards/moves': [
    'lib',
    ...internal('base workspace collections store indexes'),
    ...base('peers topology'),
    ...core('store services logging'),
    ...cluster('member')
  ],
  'server/cluster/shards/links': [
    ...internal('base'),
    ...base('peers topology'),
    ...core('store logging'),
    ...cluster('transport')
  ],
  'server/cluster/shards/indexes': [...internal('base'), ...base('topology'), ...core('store'), ...cluster('member')],
  'server/cluster/shards/addresses': [
    ...internal('base'),
    ...base('protocol net topology'),
    ...core('logging'),
    ...server('client')
  ],
  'server/cluster/shards/etcd': [...internal('base names'), ...base('net config')],
  'server/cluster/shards/controller': [
    ...internal('base'),
    ...base('topology config'),
    ...core('store logging'),
    ...cluster('shards/etcd')
  ],
  'server/cluster/shards': [
    ...internal('base'),
    ...base('net topology config'),
    ...core('logging'),
    ...cluster('member shards/moves shards/links shards/indexes shards/addresses shards/controller')
  ],

  'server/http': ['lib', ...base('files net topology'), ...core('backup auth services')],
  'server/http/rest': [
    ...internal('base'),
    ...base('protocol net topology'),
    ...core('store auth'),
    ...commands('base'),
    ...server('client http')
  ],
  'server/http/console': [
    'lib',
    ...internal('base collections indexes tools'),
    ...base('files protocol net topology'),
    ...core('store auth services commands execute'),
    ...commands('base keys cluster indexes'),
    ...server('http')
  ],

  'server/start': [
    'lib',
    ...internal('base names store tools'),
    ...base('protocol net topology config'),
    ...core('backup store auth services lua logging commands execute connection threads'),
    ...commands('base pubsub'),
    ...cluster('member forwarding shards shards/copies'),
    ...server('client http http/rest http/console')
  ],

  // The simulator replaces the disks, the threads and the time of the engine.
  'server/simulation': [
    'lib',
    ...internal('base names collections store member tools'),
    ...base('protocol net peers topology'),
    ...core('store'),
    ...cluster('raft transport snapshots member shards/moves shards/links'),
    ...server('start')
  ],
  'server/tooling/terminal': ['lib', ...internal('base'), ...base('protocol net'), ...server('start')],
  'server/tooling/local': [
    'lib',
    ...internal('base tools'),
    ...base('topology config'),
    ...core('backup store'),
    ...cluster('member shards/copies'),
    ...server('start'),
    ...tooling('terminal')
  ],
  'server/tooling/connection': [
    ...internal('base names collections'),
    ...base('protocol rdb files net topology config'),
    ...core('store'),
    ...server('client'),
    ...tooling('terminal local')
  ],
  'server/migration/export': forTransfers,
  'server/migration/import': [...forTransfers, ...internal('json'), ...server('client migration/export')],
  'server/cli': [
    'lib',
    ...internal('base collections client indexes member tools'),
    ...base('protocol files net topology config'),
    ...core('backup store auth logging commands'),
    ...cluster('member shards/copies shards/etcd'),
    ...server('client http/console start'),
    ...server('simulation migration/import migration/export'),
    ...tooling('terminal local connection')
  ],
  // The program `varve`.
  'server/cli.ts': [...server('cli'), ...tooling('terminal')],

  // The sources of libraries, which the build copies there.
  'native/vendor': [],
  'native/core/util': [],
  'native/core/entry': native('util'),
  'native/core/file': native('util'),
  'native/core/encryption': [...native('util', 'file'), 'native/vendor'],
  'native/core/block': [...native('util', 'entry'), 'native/vendor'],
  'native/core/memtable': native('util', 'entry', 'block'),
  'native/core/table': native('util', 'entry', 'file', 'block'),
  'native/core/wal': native('util', 'entry', 'file', 'encryption', 'memtable'),
  'native/core/read': native('util', 'entry', 'block', 'memtable', 'table'),
  'native/core/vector': native('util', 'entry', 'read'),
  'native/core/compaction': native('util', 'entry', 'memtable', 'table', 'read'),
  'native/core/archive': native('util', 'block', 'memtable', 'wal'),
  'native/core/load': native('util', 'entry', 'file', 'memtable', 'compaction'),
  'native/core/salvage': native('util', 'entry', 'file', 'block', 'memtable', 'table', 'wal', 'compaction'),
  // The engine, which connects the parts, and the ports through which threads share it.
  'native/core': native('util', 'file', 'block', 'memtable', 'table', 'wal', 'read'),
  'native/testing': native('util', 'file'),
  'native/net': native('util'),
  'native/binding': [
    ...native(
      'util',
      'entry',
      'file',
      'encryption',
      'block',
      'memtable',
      'table',
      'wal',
      'read',
      'vector',
      'compaction',
      'load',
      'salvage',
      'archive'
    ),
    'native/core',
    'native/testing',
    'native/net'
  ],
  // native/addon.cc, the entry point of the addon.
  native: ['native/binding', 'native/core/util', 'native/net']
}

function pattern(name: string): RegExp {
  if (name.endsWith('.ts')) return new RegExp(`^${name}$`)
  return new RegExp(name.includes('/') ? `^${name}/` : `^${name}/[^/]+$`)
}

export const groups: readonly Group[] = Object.entries(layers)
  .sort(([a], [b]) => b.length - a.length)
  .map(([name, imports]) => ({ name, files: pattern(name), imports }))

/** Returns the group of a file; undefined if the table has no entry for it. */
export function groupOf(path: string, table: readonly Group[] = groups): Group | undefined {
  return table.find((group) => group.files.test(path))
}

/** The imports between folders that a table allows, where each entry counts as its folder at this depth. */
export function foldersOf(table: readonly Group[], depth: number): Group[] {
  const folderOf = (name: string): string => name.split('/').slice(0, depth).join('/')
  return [...new Set(table.map(({ name }) => folderOf(name)))].map((name) => {
    const imports = table.flatMap((group) => (folderOf(group.name) === name ? group.imports.map(folderOf) : []))
    return { name, files: pattern(name), imports: [...new Set(imports)].filter((other) => other !== name) }
  })
}
