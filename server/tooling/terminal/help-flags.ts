// `-h` and `--version` print information only if the line asks for nothing else. Beside arguments, `-h` is the host and
// `-V` is an error, so that a script never takes a help text for the success of its command.
import type { Command } from 'commander'

/** Rewrites `varve get -h` to `varve get --help`, and `varve get --version` to `varve --version`. */
export function withHelpSpeltOut(program: Command, argv: readonly string[]): readonly string[] {
  const flag = argv.at(-1)
  let command: Command | undefined = program
  for (const name of argv.slice(2, -1)) command = command?.commands.find((child) => child.name() === name)
  if (command === undefined) return argv
  if (flag === '-h') return [...argv.slice(0, -1), '--help']
  return flag === '-V' || flag === '--version' ? [...argv.slice(0, 2), flag] : argv
}
