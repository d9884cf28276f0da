// Predicts the refusals that a server meets only when it opens its addresses and its data directory. It changes
// nothing, and does not disturb a server that is running with the same configuration.

import { accessSync, constants, existsSync, lstatSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import { dirname, join, resolve, sep } from 'node:path'
import { open } from '../../lib/index.ts'
import { messageOf, networkFault } from '../../lib/internal/base.ts'
import { ownerOf } from '../../lib/internal/member.ts'
import { checkArchiveUnused, checkNoOtherStore, clusterFileName, keyOption } from '../../lib/internal/tools.ts'
import type { Effective } from '../base/config/load.ts'
import { isWildcard } from '../base/net/addresses.ts'
import { refuseRestoredSet, refuseShard } from '../cluster/shards/copies/directory.ts'
import { foldersIn } from '../cluster/shards/copies/folders.ts'
import { exposureFault, missingTokenFault } from '../core/auth/exposure.ts'
import { Users } from '../core/auth/users.ts'
import { recordsOf } from '../core/store/stand-alone.ts'
import { codeOf, keyAdviceIn } from '../start/errors.ts'
import { listenFault } from '../start/listen.ts'
import { misnamedKeyFaults, misnamedPasswordFaults } from '../start/misnamed-secrets.ts'
import { type Findings, faultsOf, isMember, portsOf, type Rule } from '../start/validation.ts'

/** What a directory has shown. `hasUsers` undefined: that is not known. */
interface Data {
  readonly fault?: string
  /** The fault may not exist on another machine, or for another user. */
  readonly isLack?: boolean
  readonly warning?: string
  readonly hasUsers?: boolean
  readonly isMissing?: boolean
}

const missing: Data = { hasUsers: false, isMissing: true }

export interface Trial extends Findings {
  /** Refusals because this machine or user lacks an address or a directory. */
  readonly lacks: readonly string[]
}

/** Without `isHere`, the server runs on another machine, so nothing is looked up on this one. */
export async function tryStart(effective: Effective, isHere: boolean): Promise<Trial> {
  const data = isHere ? await readData(effective) : {}
  const restore = data.isMissing === true ? await readArchive(effective) : {}
  const { socket } = effective.config.server
  const ofSocket = isHere && socket ? readSocket(resolve(socket.path), resolve(effective.config.storage.dataDir)) : {}
  const places: readonly (readonly [Rule[0], Data])[] = [
    ['server.socket', ofSocket],
    ['storage.data_dir', data],
    ['archive.url', restore]
  ]
  const rulesOf = (isLack: boolean): Rule[] =>
    places.map(([name, found]) => [name, (found.isLack === true) === isLack && found.fault])
  const withoutUsers = faultsOf(data.hasUsers === true ? [] : loginRules(effective), effective)
  // Users can also come from the archive or from other members.
  const { archive, peers } = effective.config
  const isCertain = data.hasUsers === false && !archive.restoreIfMissing && peers.length === 0
  const doubts = withoutUsers.map((fault) => `Unless its data has users, varve serve refuses this: ${fault}`)
  return {
    lacks: [
      ...faultsOf([...(isHere ? await hostRules(effective) : []), ...rulesOf(true)], effective),
      ...(data.isMissing === true ? misnamedKeyFaults(effective) : [])
    ],
    faults: [...faultsOf(rulesOf(false), effective), ...(isCertain ? withoutUsers : [])],
    warnings: [data.warning ?? [], restore.warning ?? [], isCertain ? [] : doubts].flat()
  }
}

/** The rules for a server whose data has no users. */
function loginRules(effective: Effective): Rule[] {
  const { config, settings } = effective
  const { server, http } = config
  const has = (name: 'auth.password' | 'http.rest_token'): boolean =>
    (settings.get(name)?.value ?? settings.get(`${name}_file`)?.value) !== undefined
  if (has('auth.password')) return []
  return [
    ...misnamedPasswordFaults(effective).map((fault): Rule => ['auth.password', fault]),
    ['server.host', server.hasTcp && exposureFault({ host: server.host, isOpen: true, isInsecure: server.insecure })],
    ['http.rest', http.rest && !has('http.rest_token') && missingTokenFault]
  ]
}

/** Listens on a free port of each host. The configured port may belong to the running server. */
async function hostRules(effective: Effective): Promise<Rule[]> {
  // `validate` reports this.
  if (networkFault('that') !== undefined) return []
  const hosts = new Map(portsOf(effective).map(({ hostName, host }) => [hostName, host]))
  const tries = [...hosts].filter(([, host]) => !isWildcard(host))
  return Promise.all(
    tries.map(
      ([name, host]) =>
        new Promise<Rule>((done) => {
          const address = { host, port: 0 }
          const probe = createServer((socket) => socket.destroy())
          probe.once('error', (error) =>
            done([name, listenFault(codeOf(error), address, { host: name, port: '' }) ?? messageOf(error)])
          )
          probe.listen(address, () => probe.close(() => done([name, undefined])))
        })
    )
  )
}

function readSocket(path: string, dataDir: string): Data {
  // Named pipes have no directory, and the server creates that of its data.
  if (process.platform === 'win32') return {}
  const directory = dirname(path)
  if (!existsSync(directory) && `${dataDir}${sep}`.startsWith(`${directory}${sep}`)) return {}
  const found = readDirectory(directory, `The socket ${path} cannot be created`)
  if (found !== undefined) return found
  if (existsSync(path) && !lstatSync(path).isSocket())
    return { fault: `${path} exists and is not a socket. Remove it, or choose another path.` }
  return {}
}

/** Undefined if files can be created in the directory. `effect` begins the sentence of the fault. */
function readDirectory(path: string, effect: string): Data | undefined {
  try {
    if (!statSync(path).isDirectory()) return { fault: `${effect}: ${path} is no directory.` }
    accessSync(path, constants.W_OK | constants.X_OK)
    return undefined
  } catch (error) {
    const cause = codeOf(error) === 'ENOENT' ? `there is no directory ${path}` : messageOf(error)
    return { fault: `${effect}: ${cause}.`, isLack: true }
  }
}

async function readData(effective: Effective): Promise<Data> {
  const { dataDir, encryptionKey } = effective.config.storage
  const path = resolve(dataDir)
  let existing = path
  while (!existsSync(existing) && dirname(existing) !== existing) existing = dirname(existing)
  const found = readDirectory(existing, 'The data directory cannot be used')
  if (found !== undefined) return found
  if (existing !== path) return missing
  try {
    await checkNoOtherStore(path)
    await refuseRestoredSet(path)
    const isAlone = !isMember(effective)
    if (isAlone && (await belongsToMember(path, encryptionKey)))
      return { fault: `${path} belongs to a member of a cluster. A member needs peers in its configuration.` }
    const bytes = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
    await using database = await open(path, { ...bytes, readOnly: true, ...keyOption(encryptionKey) })
    if (isAlone) await refuseShard(database)
    return { hasUsers: !(await Users.open({ records: recordsOf(database) })).isOpen }
  } catch (error) {
    return dataAfter(error)
  }
}

async function belongsToMember(path: string, encryptionKey: string | undefined): Promise<boolean> {
  if (!existsSync(join(path, clusterFileName))) return false
  return (await ownerOf(path, undefined, { encryptionKey }))?.member !== undefined
}

function dataAfter(error: unknown): Data {
  switch (codeOf(error)) {
    case 'VARVE_NOT_FOUND':
      return missing
    case 'VARVE_LOCKED':
      return { warning: 'The data directory was not checked, because a running process uses it.' }
    case 'VARVE_INVALID_ARGUMENT':
    case 'VARVE_OTHER_STORE':
    case 'VARVE_UNSUPPORTED':
    case 'VARVE_ENCRYPTION_KEY':
      return { fault: keyAdviceIn(messageOf(error), 'storage.encryption_key_file') }
    default:
      return { warning: `The data directory was not checked: ${messageOf(error)}` }
  }
}

/** The archive decides whether a server without data starts. The check sends no request to a bucket. */
async function readArchive(effective: Effective): Promise<Pick<Data, 'fault' | 'warning'>> {
  const { url, restoreIfMissing, bucket } = effective.config.archive
  // An empty member may join a cluster that has the data.
  if (url === undefined || (!restoreIfMissing && isMember(effective))) return {}
  if (!url.startsWith('file:')) {
    const condition = restoreIfMissing ? 'it can read it' : 'it is empty'
    return { warning: `${url} was not checked. Without data, the server starts only if ${condition}.` }
  }
  try {
    if (restoreIfMissing) await foldersIn(url, bucket)
    else await checkArchiveUnused(url, resolve(effective.config.storage.dataDir), bucket)
    return {}
  } catch (error) {
    return { fault: messageOf(error) }
  }
}
