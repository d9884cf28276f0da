// What users of Redis and of other stores type first. A command name with an obvious meaning is accepted, and other
// errors name the equivalent. serve/redis-flags.ts has the flags of redis-server that are accepted.
import { isUrl, withoutSecrets } from '../../lib/internal/base.ts'
import { redisParameters } from '../base/config/redis-parameters.ts'

/** Each property names one or more words, separated by spaces. */
const byWord = (table: Readonly<Record<string, string>>): ReadonlyMap<string, string> =>
  new Map(Object.entries(table).flatMap(([words, value]) => words.split(' ').map((word) => [word, value] as const)))

const synonyms = byWord({
  'start server run': 'serve',
  put: 'set',
  'delete rm': 'del',
  'cli repl': 'shell',
  'info stats': 'status',
  benchmark: 'bench',
  version: '--version'
})

/** Rewrites `varve put` and `varve SET` to `varve set`. */
export function withOwnCommandName(argv: readonly string[]): readonly string[] {
  const at = argv[2] === 'help' ? 3 : 2
  const name = argv[at]?.toLowerCase() ?? ''
  return /^[a-z]+$/.test(name) ? argv.with(at, synonyms.get(name) ?? name) : argv
}

const login =
  'No flag takes a password. Give --user (Redis calls its user "default"); the password comes from VARVE_PASSWORD or a prompt.'
const scan = '"varve scan" lists keys, and its --prefix selects them.'
const shell = '"varve shell" runs the commands of Redis, typed or from a pipe.'
const rdb = '"varve export dump.rdb" writes the data as a file of Redis.'

const commandAdvice = byWord({
  'auth login': login,
  'keys ls list': scan,
  'stop shutdown restart': 'A server stops at Ctrl-C, at SIGTERM, and at SHUTDOWN in "varve shell".',
  'init create': '"varve serve" creates its data directory.',
  'dump save bgsave snapshot': `"varve backup" makes a backup. ${rdb}`,
  'load migrate': '"varve import" reads files, other stores and servers of Redis.',
  'check fsck': '"varve verify" checks a data directory.',
  'ui web dashboard': '"varve console" shows a data directory, and "varve serve --http-port" a server.'
})

/** For the flags of redis-cli. */
const clientAdvice = byWord({
  '-a --pass --password --askpass --no-auth-warning': login,
  '--scan --pattern': scan,
  '-c': 'varve follows the redirects of shards without a flag.',
  '--cluster': '"varve cluster" manages members, and "varve shards" manages slots.',
  '--raw --no-raw --csv': 'Output into a pipe is plain text. --json prints JSON, and "varve export" writes CSV.',
  '--pipe -x': '"varve import -" reads data or commands from a pipe.',
  '--rdb': rdb,
  '--eval': shell,
  '--stat --latency --bigkeys --memkeys': 'See "varve status", "varve bench" and the console.',
  '--insecure': 'The certificate of a server is always verified: name its CA with --ca.'
})

const serverAdvice = byWord({
  '-c --config --conf': '-f names the configuration file.',
  '--data --datadir --dbpath --path': '--data-dir names the data directory.',
  '--console --ui': '--http-port serves the console.'
})

const parameterNames = byWord({ '-a --pass --password': 'requirepass', '-d --daemon --detach': 'daemonize' })

function flagAdvice(command: string, flag: string, isMisspelt: boolean): string | undefined {
  const parameter = redisParameters.get(parameterNames.get(flag) ?? flag.slice(2))
  if (command === 'serve') return serverAdvice.get(flag) ?? parameter?.advice
  if (flag === '--insecure' && (command === 'import' || command === 'doctor'))
    return '--source-insecure accepts any certificate of the source.'
  if (command !== '' || isMisspelt || clientAdvice.has(flag)) return clientAdvice.get(flag)
  const first = 'Begin with a command: "varve serve" starts a server, and "varve shell" connects to one.'
  return flag === '--requirepass' ? `${first} ${parameter?.advice}` : first
}

function unknownCommandAdvice(command: string, name: string): string | undefined {
  if (command === 'config' && name.toLowerCase() === 'get')
    return `"varve config print" shows a configuration. ${shell}`
  if (command === 'config' && /^(set|resetstat|rewrite)$/i.test(name)) return shell
  if (command !== '') return undefined
  return /\.(conf|ya?ml)$/.test(name) ? `"varve serve ${name}" starts a server.` : commandAdvice.get(name)
}

/**
 * Adds the equivalent to an error of commander, and removes what it quotes of values that may be
 * secrets. `command` is the path of the command, such as "config set", and empty for the program.
 */
export function withAdvice(command: string, error: string): string {
  const [excess] = /^error: too many arguments.*? but got \d+/.exec(error) ?? []
  if (excess !== undefined)
    return `${excess}.\n${command === 'set' ? `Quote a value that has spaces. --ttl lets the key expire. ${shell}\n` : ''}`
  const [, kind, word, suggestion] =
    /^error: unknown (option|command) '(.*)'\n(?:(\(Did you .*\))\n)?$/s.exec(error) ?? []
  if (word === undefined) return error.replace(/(?<= (?:argument|value) ').*(?=' is invalid)/s, withoutSecrets)
  if (isUrl(word)) return 'error: a URL is not a command\n"varve shell --url" connects to its server.\n'
  const name = kind === 'command' ? withoutSecrets(word) : (/^(--[\w-]*|-.)/s.exec(word)?.[0] ?? '')
  const advice =
    kind === 'command' ? unknownCommandAdvice(command, name) : flagAdvice(command, name, suggestion !== undefined)
  const guesses = [suggestion, kind === 'command' && command === '' && shell].filter(Boolean)
  return [`error: unknown ${kind} '${name}'`, ...(advice === undefined ? guesses : [advice]), ''].join('\n')
}
