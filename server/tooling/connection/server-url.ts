// Reads the URL of a server, as clients of Redis take it: redis[s]://[user[:password]@]host[:port][/database].
import { databaseIndexes } from '../../core/store/store.ts'
import { exit, exitCodes } from '../terminal/exit.ts'
import { databaseOf } from './databases.ts'

export interface UrlFlags {
  readonly host: string
  readonly port: number
  readonly user: string | undefined
  readonly password: string | undefined
  readonly db: number | undefined
  readonly tls: true | undefined
}

/** The port of the scheme, so that a URL names the same server here as in an application. */
const schemePort = 6379

/** The errors call the URL by `name`. They do not quote it, because it may contain a password. */
export function flagsOfUrl(text: string, name = '--url', databases = databaseIndexes.length): UrlFlags {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url === undefined || !/^(redis|valkey)s?:$/.test(url.protocol) || url.hostname === '' || url.search || url.hash) {
    throw exit(
      exitCodes.usage,
      `Write ${name} as redis://[user[:password]@]host[:port][/database], or rediss:// for TLS.`
    )
  }
  const path = url.pathname.slice(1)
  const db = databaseOf(path, databases)
  if (path !== '' && db === undefined) {
    throw exit(exitCodes.usage, `The database in ${name} must be from 0 to ${databases - 1}.`)
  }
  const password = decoded(url.password, name)
  return {
    host: url.hostname.replace(/^\[(.*)\]$/, '$1'),
    port: url.port === '' ? schemePort : Number(url.port),
    user: decoded(url.username, name) ?? (password === undefined ? undefined : 'default'),
    password,
    db,
    tls: url.protocol === 'rediss:' || url.protocol === 'valkeys:' ? true : undefined
  }
}

function decoded(part: string, name: string): string | undefined {
  try {
    return part === '' ? undefined : decodeURIComponent(part)
  } catch {
    throw exit(exitCodes.usage, `Write a % in the user or the password of ${name} as %25.`)
  }
}
