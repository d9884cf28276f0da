// `varve import --users`: creates the users of a running Redis, or of an ACL file, and reports each rule that is lost.
import { readFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { textInFile } from '../../../../lib/internal/tools.ts'
import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import { type ClientFlags, targetOf } from '../../../tooling/connection/address.ts'
import { bytesIn, itemsIn } from '../../../tooling/connection/replies.ts'
import { changeEverywhere } from '../../../tooling/connection/shard-settings.ts'
import { isReplyError, type Wire } from '../../../tooling/connection/wire.ts'
import { exit, exitCodes, messageOf } from '../../../tooling/terminal/exit.ts'
import { plural, print, printJson, say } from '../../../tooling/terminal/output.ts'
import { isServerUrl } from '../../../tooling/terminal/paths.ts'
import { type AclUser, type Catalogue, userOfLine } from './acl-lines.ts'
import { SourceConnection, withoutControls } from './live/connection.ts'
import { type SourceFlags, sourceOf } from './live/source.ts'

interface UsersFlags extends ClientFlags, SourceFlags {
  readonly dryRun?: boolean
}

interface Listing {
  readonly lines: readonly string[]
  readonly catalogue?: Catalogue
}

const ownCommandsNote =
  'Only a user with all commands gets those that the source lacks, such as RANGE or SENTINEL. ACL SETUSER adds them.'
const fileNote =
  'A file does not tell its version of Redis, so @read and @write do not include JSON and search commands.'

export async function importUsers(source: string, flags: UsersFlags): Promise<void> {
  const { lines, catalogue } = await (isServerUrl(source) ? listingOfServer(source, flags) : listingOfFile(source))
  const users = usersIn(lines, catalogue)
  /** By name, why a user was not created. */
  const refused = new Map(users.flatMap(({ name, rules }) => (rules ? [] : [[name, 'a rule cannot be kept']])))
  const created = new Set(flags.dryRun ? users.filter(({ rules }) => rules).map(({ name }) => name) : [])
  let fields = {}
  if (!flags.dryRun) {
    const { password } = await targetOf(flags)
    const login = { ...flags, ...(password !== undefined && { password }) }
    fields = (await changeEverywhere(login, (wire) => create(wire, users, created, refused))).fields
  }
  const outcomes = users.map(({ name, lost }) => ({
    name: shownText(name),
    outcome: refused.has(name) ? 'refused' : created.has(name) ? 'imported' : 'exists',
    reason: refused.get(name),
    lost: lost.map(({ rule, reason }) => ({ rule: shownText(rule), reason }))
  }))
  if (refused.size > 0) process.exitCode = exitCodes.failed
  if (flags.json) return printJson({ ok: refused.size === 0, users: outcomes, ...fields })
  const count = outcomes.filter(({ outcome }) => outcome === 'imported').length
  print(`${plural(count, 'user')} ${flags.dryRun ? 'would be imported' : 'imported'}, and no keys`)
  for (const { name, outcome, reason, lost } of outcomes) {
    if (outcome === 'exists') say(`${name} exists and is unchanged. To import it, first remove it with varve user del.`)
    else for (const { rule, reason } of lost) say(`${name} lacks the rule ${rule}: ${reason}.`)
    if (reason !== undefined) say(`${name} is not imported: ${reason}.`)
  }
  say(catalogue === undefined ? `${ownCommandsNote} ${fileNote}` : ownCommandsNote)
}

const shownText = (latin1: string): string => withoutControls(Buffer.from(latin1, 'latin1').toString())
const textsIn = (reply: ReplyValue): string[] => itemsIn(reply).map((item) => bytesIn(item)?.toString('latin1') ?? '')

function usersIn(lines: readonly string[], catalogue: Catalogue | undefined): AclUser[] {
  const users = new Map<string, AclUser>()
  for (const [at, line] of lines.entries()) {
    if (/^\s*(#|$)/.test(line)) continue
    const user = userOfLine(line, catalogue)
    const fault = (what: string): Error => exit(exitCodes.failed, `Line ${at + 1} ${what}. No user was imported.`)
    if (user === undefined) throw fault('does not begin with "user" and a name, as the lines of ACL LIST do')
    if (users.has(user.name)) throw fault(`describes ${shownText(user.name)} a second time`)
    users.set(user.name, user)
  }
  return [...users.values()]
}

/** Returns whether it has created a user. One that exists stays as it is, so the import cannot lock out its operator. */
async function create(
  wire: Wire,
  users: readonly AclUser[],
  created: Set<string>,
  refused: Map<string, string>
): Promise<boolean> {
  const lines = textsIn(await wire.call('ACL', 'LIST'))
  if (lines.some((line) => line.startsWith('user default on nopass '))) {
    const advice = 'Start it with auth.user and auth.password, and log in with --user.'
    throw exit(exitCodes.failed, `The target has no users, so the first one would lock this command out. ${advice}`)
  }
  const existing = new Set(lines.map((line) => line.split(' ')[1]))
  let hasCreated = false
  for (const { name, rules } of users) {
    if (rules === undefined || existing.has(name)) continue
    try {
      await wire.call('ACL', 'SETUSER', ...[name, ...rules].map((word) => Buffer.from(word, 'latin1')))
      created.add(name)
      hasCreated = true
    } catch (error) {
      if (!isReplyError(error) || !messageOf(error).includes('Error in ACL SETUSER')) throw error
      refused.set(name, messageOf(error).replace(/^.*Error in ACL SETUSER: |\.$/g, ''))
    }
  }
  return hasCreated
}

async function listingOfFile(path: string): Promise<Listing> {
  const bytes = await (path === '-' ? buffer(process.stdin) : readFile(path)).catch((error: unknown) => {
    throw exit(exitCodes.failed, `${path} cannot be read: ${messageOf(error)}.`)
  })
  const text = textInFile(bytes)
  if (text === undefined) {
    const advice = 'Save the file as UTF-8. If its names or patterns are other bytes, import from the running Redis.'
    throw exit(exitCodes.failed, `${path === '-' ? 'stdin' : path} is not text in UTF-8. ${advice}`)
  }
  return { lines: Buffer.from(text).toString('latin1').split(/\r?\n/) }
}

async function listingOfServer(url: string, flags: SourceFlags): Promise<Listing> {
  using connection = await SourceConnection.open(await sourceOf(url, flags))
  const ask = async (...request: string[]): Promise<string[]> => {
    const reply = await connection.call(...request)
    if (!(reply instanceof ReplyError)) return textsIn(reply)
    throw connection.refusal(request.join(' '), reply, 'Allow it for the user, or import the ACL file of the source.')
  }
  const lines = await ask('ACL', 'LIST')
  // The commands of modules may be in no category. Redis 6 has no COMMAND LIST.
  const names = await connection.call('COMMAND', 'LIST')
  const catalogue = new Map<string, string[]>()
  for (const name of names instanceof ReplyError ? [] : textsIn(names)) catalogue.set(name.toLowerCase(), [])
  for (const category of await ask('ACL', 'CAT')) {
    for (const name of (await ask('ACL', 'CAT', category)).map((each) => each.toLowerCase()))
      catalogue.set(name, [...(catalogue.get(name) ?? []), category])
  }
  if (catalogue.has('varve.cluster'))
    throw exit(exitCodes.usage, 'The source is a server of varve, which lists no passwords. A backup has its users.')
  return { lines, catalogue }
}
