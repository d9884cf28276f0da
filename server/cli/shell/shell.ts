// `varve shell`: an interactive shell for commands of the server, with history, completion and help. Without a terminal
// it runs the lines of stdin.

import { createInterface, type Interface } from 'node:readline'
import { Command } from 'commander'
import { addClientFlags, type ClientFlags, targetOf } from '../../tooling/connection/address.ts'
import { isEncryptedAt } from '../../tooling/connection/encryption.ts'
import { linesOfStdin } from '../../tooling/local/stdin-lines.ts'
import { exitCodes } from '../../tooling/terminal/exit.ts'
import { examples, say } from '../../tooling/terminal/output.ts'
import { historyPath, keepHistory, readHistory } from './history.ts'
import type { Shell } from './session.ts'

export const shellCommand = (): Command =>
  addClientFlags(new Command('shell'))
    .description(
      'send commands to a server interactively; Tab completes commands and keys, "help" explains commands, "exit" ends'
    )
    .addHelpText(
      'after',
      examples(
        'varve shell',
        "printf 'SET hello world\\nGET hello\\n' | varve shell",
        'varve shell --json < commands.txt'
      )
    )
    .action(async (flags: ClientFlags) => {
      const { Shell } = await import('./session.ts')
      const shell = new Shell(await targetOf(flags), flags.json ? 'json' : process.stdout.isTTY ? 'terminal' : 'plain')
      try {
        await shell.connect()
        if (process.stdin.isTTY) await interact(shell)
        else process.exitCode = await runLines(shell)
      } finally {
        await shell.close()
      }
    })

/** Runs the lines of stdin. The exit code is 1 if one of the replies was an error. */
async function runLines(shell: Shell): Promise<number> {
  let code: number = exitCodes.done
  for await (const line of linesOfStdin()) {
    const outcome = await shell.run(line)
    if (outcome === 'end') break
    if (outcome === 'failed') code = exitCodes.failed
  }
  return code
}

async function interact(shell: Shell): Promise<void> {
  // The lines have keys and values, which an encrypted server keeps off the disk.
  const isEncrypted = await isEncryptedAt(await shell.connect()).catch(() => false)
  const path = isEncrypted && process.env['VARVE_HISTORY_FILE'] === undefined ? undefined : historyPath()
  const terminal: Interface = createInterface({
    input: process.stdin,
    output: process.stdout,
    prompt: shell.prompt,
    history: readHistory(path),
    removeHistoryDuplicates: true,
    completer: (line: string, done: (error: null, found: [string[], string]) => void) => {
      void shell.complete(line).then((found) => done(null, found))
    }
  })
  let history: readonly string[] = []
  terminal.on('history', (lines: readonly string[]) => {
    history = lines
  })
  let isClosed = false
  terminal.on('SIGINT', () => {
    if (!shell.stopListening()) terminal.close()
  })
  terminal.on('close', () => {
    isClosed = true
    shell.stopListening()
  })
  say('help lists the commands, exit or Ctrl-D ends')
  terminal.prompt()
  for await (const line of terminal) {
    if ((await shell.run(line)) === 'end') break
    terminal.setPrompt(shell.prompt)
    if (!isClosed) terminal.prompt()
  }
  terminal.close()
  if (history.length > 0) keepHistory(path, history)
}
