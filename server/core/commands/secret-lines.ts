// Finds the typed lines that may contain passwords, which no history keeps.
import { wordsOf } from '../../base/protocol/shell-words.ts'
import { commands } from './table.ts'

/** The commands whose arguments the server does not log, such as AUTH, MIGRATE, and CONFIG because of CONFIG SET. */
const secretCommands: ReadonlySet<string> = new Set(
  [...commands.values()]
    .filter((command) =>
      [command, ...(command.subcommands?.values() ?? [])].some(({ flags }) => flags.includes('secret'))
    )
    .map(({ name }) => name)
)

/**
 * The name of the command may be quoted or escaped in any way, and a quote may be left open. The options AUTH and AUTH2
 * count in any command, because its name may be misspelt.
 */
export function isSecret(line: string): boolean {
  const parsed = wordsOf(line)
  const words = parsed.ok ? parsed.words.map(String) : line.replace(/["']/g, '').trim().split(/\s+/)
  const [name = ''] = /\w+(\.\w+)?/.exec(words[0] ?? '') ?? []
  const names = [name, name.replace(/\..*/, '')]
  if (names.some((each) => secretCommands.has(each.toUpperCase()))) return true
  return words.slice(2, -1).some((word) => /^auth2?$/i.test(word))
}
