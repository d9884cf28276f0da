// The only way to skip a test. Every skip has a name, is printed, and is compared in CI with test/skips.txt.
//
//   describe.runIf(skipUnless('power-cut', isRoot, 'needs root for a loop mount'))('power cuts', () => { … })
import { appendFileSync, existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'

const announced = new Set<string>()

/** Returns `condition`. If it is false, the skip is printed and reported under its name. */
export function skipUnless(name: string, condition: boolean, reason: string): boolean {
  if (condition || announced.has(name)) return condition
  announced.add(name)
  console.warn(`skipped: ${name} (${reason})`)
  const report = process.env['VARVE_SKIP_REPORT']
  if (report) appendFileSync(report, `${JSON.stringify({ name, reason })}\n`)
  return false
}

export const isLinux: boolean = process.platform === 'linux'
export const isWindows: boolean = process.platform === 'win32'

/** The path of a program in PATH. */
export function commandPath(command: string): string | undefined {
  const name = isWindows ? `${command}.exe` : command
  const directories = process.env['PATH']?.split(delimiter) ?? []
  return directories.map((directory) => join(directory, name)).find((path) => existsSync(path))
}

/** Whether a program is installed. */
export const hasCommand = (command: string): boolean => commandPath(command) !== undefined

/** Whether this process has the rights of root, for example to mount file systems. */
export const isRoot: boolean = process.getuid?.() === 0

/** Arguments of `skipUnless` that several files share. */
export const needsReactor = ['reactor', isLinux, 'needs epoll, which only Linux has'] as const
export const needsShell = ['shell scripts', !isWindows, 'needs a POSIX shell'] as const
export const needsModes = ['POSIX modes', !isWindows, 'Windows has none'] as const
export const needsUnixSockets = ['Unix sockets', !isWindows, 'Windows has named pipes instead'] as const
export const needsMovableDirectories = [
  'renamed databases',
  !isWindows,
  'Windows refuses to rename or remove open directories'
] as const
export const needsProc = ['/proc', isLinux, 'only Linux has it'] as const
export const needsWindows = ['windows', isWindows, 'needs Windows'] as const
