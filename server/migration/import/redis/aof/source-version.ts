// What a replay knows of the server that wrote the commands, and which commands have another result in other versions.
import type { CommandRequest } from '../../../../base/protocol/description.ts'

/** A part is missing if it is not known. */
export interface SourceVersion {
  /** One of `rdbVersions`, or the version of an earlier RDB format. */
  readonly rdb?: number
  /** That of RedisJSON, as MODULE LIST gives it: 20609 is 2.6.9. */
  readonly json?: number | undefined
}

/** Redis 7.4 counts as 7.2, although it writes the format of Redis 8.0. */
export const rdbVersions = { redis70: 10, redis72: 11, redis8: 12, valkey: 80 } as const

/** `release` is such as "7.4.1". From Redis 8 on, RedisJSON comes with the server, and has its version. */
export function versionOfRedis(release: string): SourceVersion {
  const [major = 0, minor = 0] = release.split('.').map(Number)
  if (major >= 8) return { rdb: rdbVersions.redis8, json: major * 10_000 + minor * 100 }
  return { rdb: major === 7 && minor >= 2 ? rdbVersions.redis72 : rdbVersions.redis70 }
}

/** Whether JSON.DEL deletes the key with the last member of the root, as varve does. */
export const deletesEmptyDocuments = ({ json = 0 }: SourceVersion): boolean => json >= 80_000

/**
 * Whether varve may give a JSON command another result than the source did. Until 8.8, even the patch releases of RedisJSON
 * differ in the paths that have several matches or an escape. No version lets a part of JSON.MSET see the earlier ones.
 */
export function mayDiffer({ name, args }: CommandRequest, { json = 0 }: SourceVersion): boolean {
  if (!name.startsWith('JSON.')) return false
  const every = (first: number): string[] =>
    args.flatMap((word, at) => ((name === 'JSON.MSET' ? at % 3 : at) === first ? [word.toString('latin1')] : []))
  const keys = every(0)
  const paths = every(1)
  const replaces = name === 'JSON.DEL' || name === 'JSON.FORGET' || name.endsWith('SET')
  const unsure = replaces ? /\.\.|[\\?*]|\[[^\]]*[:,]/ : /\.\.|[\\?]/
  return new Set(keys).size < keys.length || (json < 80_800 && paths.some((path) => unsure.test(path.slice(0, 1_024))))
}

/** A noun in the plural. */
export const unsureCommands =
  'JSON commands whose result may differ from that in the source, because a path can have several matches or a key is repeated'
