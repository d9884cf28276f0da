// Passwords for the command line come from the environment, a file, a pipe or a hidden prompt. No flag takes
// one, except as a part of a URL, because every user of the machine can read the arguments of a process.
import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { bareSecret } from '../../base/config/readers.ts'
import { secretFileFault } from '../../base/config/secret-files.ts'
import { readTextFile } from '../../base/config/text-file.ts'
import { linesOfStdin } from '../local/stdin-lines.ts'
import { exit, exitCodes } from '../terminal/exit.ts'

/** The password from the variable, or from the file that the variable with _FILE names; undefined if neither is set. */
export function passwordOfEnvironment(variable: string): string | undefined {
  const { [variable]: password, [`${variable}_FILE`]: file } = process.env
  if (password) return bareSecret(password)
  if (!file) return undefined
  try {
    return bareSecret(readTextFile(file))
  } catch (error) {
    throw exit(exitCodes.usage, `${variable}_FILE cannot be read: ${secretFileFault(file, error, 'secret')}.`)
  }
}

/** Returns the password to log in with. */
export async function askPassword(user: string, variable = 'VARVE_PASSWORD'): Promise<string> {
  const password = passwordOfEnvironment(variable)
  if (password !== undefined) return password
  if (process.stdin.isTTY) return await prompt(`Password of ${user}: `)
  throw exit(exitCodes.usage, `Give the password of ${user} by ${variable} or ${variable}_FILE.`)
}

/** Reads a new password: entered twice on a terminal, else the first line of stdin. */
export async function newPassword(user: string): Promise<string> {
  const password = process.stdin.isTTY ? await promptTwice(user) : await firstLine()
  if (password === '') throw exit(exitCodes.usage, 'A password is not empty.')
  return password
}

async function promptTwice(user: string): Promise<string> {
  const password = await prompt(`New password of ${user}: `)
  if ((await prompt('Repeat the password: ')) !== password)
    throw exit(exitCodes.usage, 'The two passwords differ. Nothing was changed.')
  return password
}

async function firstLine(): Promise<string> {
  for await (const line of linesOfStdin()) return line
  return ''
}

function prompt(question: string): Promise<string> {
  process.stderr.write(question)
  const discard = new Writable({ write: (_chunk, _encoding, done) => done() })
  const terminal = createInterface({ input: process.stdin, output: discard, terminal: true })
  return new Promise((resolve, reject) => {
    terminal.once('SIGINT', () => {
      terminal.close()
      process.stderr.write('\n')
      reject(exit(exitCodes.usage, 'Stopped.'))
    })
    terminal.question('', (answer) => {
      terminal.close()
      process.stderr.write('\n')
      resolve(answer)
    })
  })
}
