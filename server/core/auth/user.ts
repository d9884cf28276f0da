// The stored form of a user: JSON in the system space under the key `user:<name>`. Grants are stored as latin1 text,
// because keys are arbitrary bytes.
//
// Version 1 has a role and grants. Version 2 adds `rules`, and its `keys` are whole rules such as `%R~app:*`. A user is stored
// in version 1 whenever that can express it.
//
// Releases up to 0.8.0 ignore the optional fields `isConfigured` and `allRules`. If a user has a partial role, `allRules` has
// its rules, and `rules` lacks the partial roles. So these releases give it fewer commands, and never more.
import {
  type Access,
  accessOf,
  type Grant,
  grantText,
  keyRuleOf,
  noAccess,
  parseGrant,
  parseKeyRule
} from './access.ts'
import { roles } from './categories.ts'
import { type Commands, isPartialRole, isRule } from './command-rules.ts'
import type { Hashing } from './password.ts'

export interface User extends Commands {
  readonly name: string
  readonly isOn: boolean
  readonly keys: readonly Grant[]
  readonly channels: readonly Grant[]
  readonly hashing: Hashing
  /** Each of these passwords is valid, so a new one can be distributed before the old one is removed. */
  readonly hashes: readonly string[]
  /** Set for the administrator that `auth.user` has made. */
  readonly isConfigured?: true
  /**
   * How often the user was turned off or has lost a password. A member that applies such a change together with its
   * reversal sees it only here.
   */
  readonly revocations?: number
}

/** `user` with the count of revocations that follows from its state `before`. */
export function withRevocations({ revocations: _, ...user }: User, before: User | undefined): User {
  const isRevoked = before?.isOn === true && (!user.isOn || before.hashes.some((hash) => !user.hashes.includes(hash)))
  const revocations = (before?.revocations ?? 0) + Number(isRevoked)
  return revocations === 0 ? user : { ...user, revocations }
}

export const keyOfUser = (name: string): string => `user:${name}`
export const userKeys = 'user:'

/** Names are printable and have no spaces, so that they can be written in commands, lists and logs. A login cannot carry a longer one. */
export const isName = (name: string): boolean => /^[\x21-\x7e]{1,16384}$/.test(name)

export const accessOfUser = ({ isOn, role, rules, keys, channels }: User): Access =>
  isOn ? accessOf(role, keys, channels, rules) : noAccess

const needsVersion2 = ({ rules, keys }: User): boolean =>
  rules.length > 0 || keys.some(({ only }) => only !== undefined)

export function encodeUser(user: User): object {
  const { name, isOn, role, rules, keys, channels, hashing, hashes, isConfigured } = user
  const isVersion2 = needsVersion2(user)
  return {
    formatVersion: isVersion2 ? 2 : 1,
    name,
    isOn,
    role,
    ...(isVersion2 && { rules: rules.filter((rule) => !isPartialRole(rule)) }),
    ...(rules.some(isPartialRole) && { allRules: rules }),
    keys: keys.map(isVersion2 ? keyRuleOf : grantText),
    channels: channels.map(grantText),
    ...(user.revocations !== undefined && { revocations: user.revocations }),
    hashing,
    hashes,
    ...(isConfigured && { isConfigured })
  }
}

/**
 * Throws if the record is not a valid user. Defaults for invalid fields could grant access by mistake or lock all users
 * out.
 */
export function decodeUser(key: string, value: unknown): User {
  const broken = () =>
    new Error(`The record ${key} of the system space is no user that this version knows: upgrade varve.`)
  if (typeof value !== 'object' || value === null) throw broken()
  const { formatVersion, name, isOn, role, rules, allRules, keys, channels, hashing, hashes, isConfigured } =
    value as Readonly<Record<string, unknown>>
  if ((formatVersion !== 1 && formatVersion !== 2) || typeof name !== 'string' || keyOfUser(name) !== key)
    throw broken()
  const knownRole = roles.find((each) => each === role)
  if (typeof isOn !== 'boolean' || knownRole === undefined) throw broken()
  const grants = (texts: unknown, parse = parseGrant): Grant[] => {
    if (!Array.isArray(texts)) throw broken()
    return texts.map((text) => {
      const grant = typeof text === 'string' ? parse(Buffer.from(text, 'latin1')) : undefined
      if (grant === undefined) throw broken()
      return grant
    })
  }
  if (!isHashing(hashing) || !Array.isArray(hashes) || !hashes.every((hash) => typeof hash === 'string')) throw broken()
  const ruled: unknown = formatVersion === 1 ? [] : (allRules ?? rules)
  if (!Array.isArray(ruled) || !ruled.every(isStoredRule)) throw broken()
  const granted = { keys: grants(keys, formatVersion === 1 ? parseGrant : parseKeyRule), channels: grants(channels) }
  const { revocations } = value as { readonly revocations?: unknown }
  return {
    name,
    isOn,
    role: knownRole,
    rules: ruled,
    ...granted,
    ...(typeof revocations === 'number' && { revocations }),
    hashing,
    hashes,
    ...(isConfigured === true && { isConfigured })
  }
}

const isStoredRule = (rule: unknown): boolean => typeof rule === 'string' && (isRule(rule) || isPartialRole(rule))

function isHashing(value: unknown): value is Hashing {
  if (typeof value !== 'object' || value === null) return false
  const { cost, blockSize, parallelization, salt } = value as Readonly<Record<string, unknown>>
  return [cost, blockSize, parallelization].every(Number.isSafeInteger) && typeof salt === 'string'
}
