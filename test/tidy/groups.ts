// The table that defines which folder may import which. A folder in the table includes its subfolders, so only a new
// folder at the top of a layer needs an entry. The entries `lib`, `server` and `native` concern only the files directly
// in these folders.

export interface Group {
  readonly name: string
  readonly files: RegExp
  readonly imports: readonly string[]
}

const core = (...folders: string[]): string[] => folders.map((folder) => `native/core/${folder}`)

const below = (folder: string, names: string): string[] => names.split(/\s+/).map((name) => `${folder}/${name}`)
const lib = (folders: string): string[] => below('lib', folders)
const internal = (files: string): string[] => below('lib/internal', files).map((path) => `${path}.ts`)
const server = (folders: string): string[] => below('server', folders)
const commands = (folders: string): string[] => below('server/commands', folders)

/** What every definition of a command may use. */
const forCommands = [
  'lib',
  ...internal('base collections'),
  ...server('protocol store auth topology services commands/base')
]

/** For each folder, the other folders that its files may import. The lowest layers come first. */
const layers: Readonly<Record<string, readonly string[]>> = {
  'lib/base': [],
  'lib/bytes': lib('base'),
  'lib/disk': lib('base'),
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
    lib(`base bytes options collections/structures collections/api engine/tree engine/read engine/write
    collections/waits`),
  'lib/eviction':
    lib(`base bytes disk options collections/structures engine/log engine/tree engine/compaction engine/read
    engine/write collections/calls`),
  'lib/backup/buckets': lib('base disk options'),
  'lib/backup/copies': lib('base disk options engine/tree backup/buckets'),
  'lib/backup/archive': lib(
    'base disk options engine/log engine/tree engine/compaction changes backup/buckets backup/copies'
  ),
  'lib/repair/files': lib('base disk options engine/log engine/tree backup/copies'),
  'lib/components':
    lib(`base disk options engine/log engine/tree engine/compaction engine/read engine/write indexes changes
    collections/calls eviction backup/buckets backup/copies backup/archive`),
  'lib/backup': lib('bytes engine/write backup/copies backup/archive'),
  'lib/sharing/readers': lib('base disk options engine/log engine/tree engine/read indexes changes components'),
  'lib/sharing/rpc':
    lib(`base bytes disk options collections/structures collections/api engine/log engine/tree engine/read engine/write
    changes collections/calls eviction components`),
  'lib/sharing/threads': lib(
    'base disk options engine/tree engine/compaction engine/read indexes components sharing/rpc'
  ),
  'lib/sharing/processes':
    lib(`base disk options engine/log engine/tree engine/read engine/write indexes backup/copies components
    sharing/rpc`),
  'lib/database':
    lib(`base bytes disk options collections/structures engine/log engine/tree engine/compaction engine/read
    engine/write engine/load indexes changes collections/waits collections/calls eviction backup/copies components
    sharing/readers sharing/rpc sharing/threads sharing/processes`),
  'lib/repair': lib(`base disk options collections/structures engine/log engine/tree engine/read engine/write
    indexes collections/calls backup/copies repair/files components database`),
  // The storage of a cluster member. Its write-ahead log is the log of the Raft group.
  'lib/member':
    lib(`base bytes disk options collections/structures engine/log engine/tree engine/read engine/write backup/copies backup/archive
    indexes components database`),
  // lib/index.ts, the public API.
  lib: lib(`base bytes options collections/api engine/read engine/write indexes changes collections/calls eviction
    backup/copies backup/archive repair/files components backup database repair`),
  'lib/adapters': ['lib', ...lib('base bytes options')],

  // The entry files, which have what the server needs beyond the public API.
  'lib/internal/base.ts': lib('base'),
  'lib/internal/workspace.ts': lib('engine/write'),
  'lib/internal/collections.ts': lib('collections/structures collections/waits collections/calls'),
  'lib/internal/client.ts': lib('collections/api indexes'),
  'lib/internal/store.ts': lib('base bytes engine/write changes database'),
  'lib/internal/eviction.ts': lib('base eviction database'),
  'lib/internal/json.ts': lib('json'),
  'lib/internal/indexes.ts': lib('indexes'),
  'lib/internal/member.ts': lib('member'),
  'lib/internal/tools.ts': lib('base bytes disk options collections/calls backup/buckets backup database repair'),

  'server/protocol': internal('base'),
  'server/transfer/rdb': internal('base collections json'),
  'server/files': [],
  'server/net': internal('base'),
  'server/peers': internal('base'),
  'server/topology': [...internal('base'), ...server('peers')],
  'server/backup': ['lib', ...internal('base'), ...server('files')],
  'server/store': [
    'lib',
    ...internal('base workspace collections store eviction indexes'),
    ...server('protocol net topology')
  ],
  'server/shards/copies': ['lib', ...internal('base tools indexes'), ...server('topology store')],
  'server/auth': [...internal('base'), ...server('protocol net store')],
  'server/services': [
    'lib',
    ...internal('base workspace collections eviction indexes'),
    ...server('protocol peers topology store auth')
  ],
  'server/config': [...internal('base tools'), ...server('net')],
  'server/lua': [...internal('base'), ...server('protocol store')],
  'server/logging': server('services config lua'),
  'server/cluster/raft': [],
  'server/cluster/transport': [...internal('base'), ...server('net peers cluster/raft')],
  'server/cluster/snapshots': [...internal('base member'), ...server('peers cluster/raft cluster/transport')],
  'server/cluster/member': [
    'lib',
    ...internal('base workspace collections store member indexes'),
    ...server('files net peers topology store cluster/raft cluster/transport cluster/snapshots')
  ],
  'server/shards/moves': [
    'lib',
    ...internal('base workspace collections store indexes'),
    ...server('peers topology store services logging cluster/member')
  ],
  'server/client': [...internal('base workspace client'), ...server('protocol net topology store')],
  'server/commands/base': [
    'lib',
    ...internal('base workspace collections indexes'),
    ...server('protocol topology backup store auth services lua')
  ],
  'server/commands/strings': forCommands,
  'server/commands/bitmaps': forCommands,
  'server/commands/hashes': forCommands,
  'server/commands/lists': forCommands,
  'server/commands/sets': forCommands,
  'server/commands/sorted-sets': forCommands,
  'server/commands/streams': forCommands,
  'server/commands/geo': [...forCommands, ...commands('sorted-sets')],
  'server/commands/hyperloglog': forCommands,
  'server/commands/json': [...forCommands, ...internal('json')],
  'server/commands/keys': [...forCommands, ...server('transfer/rdb net')],
  'server/commands/search': [...forCommands, ...internal('indexes json'), ...commands('geo keys')],
  'server/commands/sync': [...forCommands, ...server('transfer/rdb lua')],
  'server/commands/import': [...forCommands, ...commands('streams')],
  'server/commands/indexes': [...forCommands, ...internal('indexes')],
  'server/commands/sessions': forCommands,
  'server/commands/pubsub': forCommands,
  'server/commands/cluster': forCommands,
  'server/commands/transactions': [...forCommands, ...commands('keys strings')],
  'server/commands/scripting': [...forCommands, ...server('lua'), ...commands('keys')],
  'server/commands/server': [...forCommands, ...server('backup config'), ...commands('cluster')],
  'server/commands/connection': [...forCommands, ...commands('pubsub server')],
  // The tables of all commands.
  'server/commands': [
    ...forCommands,
    ...commands(`strings bitmaps hashes lists sets sorted-sets streams geo hyperloglog json keys sessions pubsub cluster
      transactions scripting server connection indexes search sync import`)
  ],
  'server/execute': [
    ...forCommands,
    ...internal('workspace store indexes'),
    ...server('lua commands'),
    ...commands('sessions pubsub connection import')
  ],
  'server/connection': [
    ...internal('base'),
    ...server('protocol net store auth services commands execute'),
    ...commands('base')
  ],
  'server/forwarding': [
    ...internal('base'),
    ...server('protocol peers topology store auth services execute connection'),
    ...commands('base pubsub cluster')
  ],
  'server/http': ['lib', ...server('net topology backup auth services')],
  'server/rest': [...internal('base'), ...server('protocol net topology store auth client http'), ...commands('base')],
  'server/console': [
    'lib',
    ...internal('base collections'),
    ...server('protocol net topology store auth services commands execute http'),
    ...commands('base keys cluster indexes')
  ],
  // `varve console`, which reads a directory without a server.
  'server/console/directory': ['lib', ...internal('indexes tools'), ...server('net store auth services http console')],
  'server/shards/links': [...internal('base'), ...server('peers topology store logging cluster/transport')],
  'server/shards/indexes': [...internal('base'), ...server('topology store cluster/member')],
  'server/shards/etcd': [...internal('base'), ...server('net config')],
  'server/shards/controller': [...internal('base'), ...server('topology store config logging shards/etcd')],
  'server/shards': [
    ...internal('base'),
    ...server('net topology config logging cluster/member shards/moves shards/links shards/indexes shards/controller')
  ],
  // server/server.ts, which connects the components.
  server: [
    ...server('protocol net topology backup store auth services config lua commands execute connection forwarding'),
    ...commands('base pubsub')
  ],
  // The simulator replaces the disks, the threads and the time of the engine.
  'server/simulation': [
    'lib',
    'server',
    ...internal('base collections store member tools'),
    ...server('protocol net topology store cluster/raft cluster/transport cluster/member shards/moves shards/links')
  ],
  // `varve/server`, which starts and stops all components of a server, also for `varve serve`.
  'server/start': [
    'lib',
    'server',
    ...internal('base store tools'),
    ...server(`protocol net topology backup store shards/copies auth config logging cluster/member client
      connection http rest console shards`)
  ],
  'server/cli/terminal': ['lib', ...internal('base'), ...server('net start')],
  'server/cli/local': [
    'lib',
    ...internal('base tools'),
    ...server('topology backup store shards/copies config cluster/member start cli/terminal')
  ],
  'server/cli/connection': [
    ...internal('base collections'),
    ...server('protocol transfer/rdb files net topology store config client cli/terminal cli/local')
  ],
  'server/transfer': [
    'lib',
    'server',
    ...internal('base collections store tools'),
    ...server(`protocol transfer/rdb files net topology store shards/copies auth config lua commands execute start
      cli/terminal cli/local cli/connection`),
    ...commands('base import')
  ],
  'server/cli': [
    'lib',
    'server',
    ...internal('base collections client indexes member tools'),
    ...server(`protocol files net topology backup store shards/copies auth config logging cluster/member client
      commands console/directory shards/etcd simulation start cli/terminal cli/local cli/connection
      transfer`)
  ],
  // The program `varve`.
  'server/cli.ts': server('cli/terminal cli'),

  // The sources of libraries, which the build copies there.
  'native/vendor': [],
  'native/core/util': [],
  'native/core/entry': core('util'),
  'native/core/file': core('util'),
  'native/core/block': [...core('util', 'entry'), 'native/vendor'],
  'native/core/memtable': core('util', 'entry', 'block'),
  'native/core/table': core('util', 'entry', 'file', 'block'),
  'native/core/wal': core('util', 'entry', 'file', 'memtable'),
  'native/core/read': core('util', 'entry', 'block', 'memtable', 'table'),
  'native/core/vector': core('util', 'entry', 'read'),
  'native/core/compaction': core('util', 'entry', 'memtable', 'table', 'read'),
  'native/core/archive': core('util', 'block', 'memtable', 'wal'),
  'native/core/load': core('util', 'entry', 'file', 'memtable', 'compaction'),
  'native/core/salvage': core('util', 'entry', 'file', 'block', 'memtable', 'table', 'wal', 'compaction'),
  // The engine, which connects the parts, and the ports through which threads share it.
  'native/core': core('util', 'file', 'block', 'memtable', 'table', 'wal', 'read'),
  'native/testing': core('util', 'file'),
  'native/net': core('util'),
  'native/binding': [
    ...core(
      'util',
      'entry',
      'file',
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
