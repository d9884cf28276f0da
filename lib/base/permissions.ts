// Node's permission model (--permission). Node.js checks only its own modules, so varve checks each directory and port
// before the addon uses it.

import { join } from 'node:path'
import { VarveError } from './errors.ts'
import { nodeFlags } from './node-flags.ts'

const flags: Readonly<Record<string, string>> = {
  FileSystemRead: '--allow-fs-read',
  FileSystemWrite: '--allow-fs-write',
  ChildProcess: '--allow-child-process',
  WorkerThreads: '--allow-worker',
  Net: '--allow-net'
}

const refusal = (what: string, flag: string): string =>
  `Node's permission model does not allow ${what}. Start Node.js with ${flag}.`

type Access = 'read' | 'write'

/** With --permission-audit, `has` answers as under the model, but Node.js refuses nothing. */
const isAudit = (): boolean => /--permission[-_]audit/.test(nodeFlags())

export const isForbidden = (access: Access, path: string): boolean =>
  process.permission?.has(`fs.${access}`, path) === false && !isAudit()

/** If the model forbids the network: a message that names the missing flag. `what` is the refused action. */
export const networkFault = (what: string): string | undefined =>
  process.permission?.has('net') === false && !isAudit() ? refusal(what, '--allow-net') : undefined

/** Throws VARVE_IO_ERROR if the model forbids the access to a directory. */
export function checkPermission(access: Access, path: string): void {
  // If two rights with a wildcard share a prefix, Node.js may deny their directories, but allows the files in them.
  if (!isForbidden(access, path) || !isForbidden(access, join(path, 'LOCK'))) return
  // Without the wildcard, the right to a directory that does not exist yet leaves out its content.
  const text = refusal(`varve to ${access} ${path}`, `--allow-fs-${access}="${path}/*"`)
  throw new VarveError('VARVE_IO_ERROR', text, { file: path })
}

/**
 * If the model has caused this error of Node.js: a message that names the missing flag. `what` is the refused action,
 * and `directory` contains its files.
 */
export function permissionFault(error: unknown, what: string, directory?: string): string | undefined {
  // The errors of sockets name no permission.
  const { code, permission = 'Net' } = (error ?? {}) as { readonly code?: unknown; readonly permission?: string }
  const flag = code === 'ERR_ACCESS_DENIED' ? flags[permission] : undefined
  if (flag === undefined) return undefined
  return refusal(what, permission.startsWith('FileSystem') ? `${flag}="${directory}/*"` : flag)
}
