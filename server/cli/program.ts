// The `varve` program: registers all commands, and turns their errors into messages and exit codes.
import { Command, CommanderError } from 'commander'
import { backupCommand, backupsCommand } from './backup.ts'
import { benchCommand } from './bench/bench.ts'
import { certsCommand } from './certificates/certs.ts'
import { checkpointCommand } from './checkpoint.ts'
import { clusterCommand } from './cluster.ts'
import { compactCommand } from './compact.ts'
import { completionCommand } from './completion.ts'
import { configCommand } from './config.ts'
import { consoleCommand } from './console.ts'
import { delCommand } from './del.ts'
import { doctorCommand } from './doctor/doctor.ts'
import { exportCommand } from './export/export.ts'
import { getCommand } from './get.ts'
import { importCommand } from './import/import.ts'
import { inspectCommand } from './inspect.ts'
import { pingCommand } from './ping.ts'
import { repairCommand } from './repair.ts'
import { restoreCommand } from './restore.ts'
import { scanCommand } from './scan.ts'
import { serveCommand } from './serve/serve.ts'
import { setCommand } from './set.ts'
import { shellCommand } from './shell/shell.ts'
import { simulateCommand } from './simulate.ts'
import { statusCommand } from './status.ts'
import { exitCodes, isExit } from './support/exit.ts'
import { withHelpSpeltOut } from './support/help-flags.ts'
import { withFlagsLast } from './support/leading-flags.ts'
import { examples, say } from './support/output.ts'
import { refuseUrls } from './support/paths.ts'
import { userCommand } from './user.ts'
import { verifyCommand } from './verify.ts'
import { version } from './version.ts'

const exitCodesHelp = `

Exit codes:
  0  done
  1  key or user not found, or a check or a request failed
  2  wrong arguments, options or configuration
  3  no connection to the server, or the server or database could not start
  4  damaged data`

/** All commands, under their headings in `--help`. */
const groups: Readonly<Record<string, readonly (() => Command)[]>> = {
  'Servers and clusters:': [
    serveCommand,
    pingCommand,
    statusCommand,
    configCommand,
    userCommand,
    certsCommand,
    clusterCommand
  ],
  'Keys and values:': [setCommand, getCommand, delCommand, scanCommand, shellCommand, importCommand, exportCommand],
  'Backups and copies:': [backupCommand, backupsCommand, restoreCommand, checkpointCommand],
  'Data directories:': [consoleCommand, doctorCommand, verifyCommand, inspectCommand, compactCommand, repairCommand],
  'Tools:': [benchCommand, simulateCommand, completionCommand]
}

export function createProgram(): Command {
  const program = new Command('varve')
    .description(
      'varve, an LSM-tree key-value store: starts a server, sends commands to one, and maintains data directories'
    )
    .version(version())
    .enablePositionalOptions()
    .addHelpText('after', examples('varve serve', 'varve set hello world', 'varve get hello') + exitCodesHelp)
    .hook('preAction', (_, command) => refuseUrls(command))
  for (const [heading, commands] of Object.entries(groups)) {
    for (const create of commands) program.addCommand(create().helpGroup(heading))
  }
  program.commandsGroup('Tools:').helpCommand(true)
  for (const command of withSubcommands(program)) {
    command.helpOption('--help', 'print this help; so does -h without other arguments')
    command.exitOverride().showHelpAfterError(`(varve ${pathOf(command)}--help shows how it is called)`)
  }
  return program
}

/** Runs a command line; returns the exit code. */
export async function runProgram(argv: readonly string[]): Promise<number> {
  try {
    const program = createProgram()
    await program.parseAsync(withFlagsLast(withHelpSpeltOut(program, argv)))
    return typeof process.exitCode === 'number' ? process.exitCode : exitCodes.done
  } catch (error) {
    // commander has already printed the message.
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.done : exitCodes.usage
    if (!isExit(error)) throw error
    say(error.message)
    return error.exitCode
  }
}

function withSubcommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(withSubcommands)]
}

function pathOf(command: Command): string {
  return command.parent === null ? '' : `${pathOf(command.parent)}${command.name()} `
}
