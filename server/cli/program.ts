// The `varve` program: registers all commands, and turns their errors into messages and exit codes.

import { Command, CommanderError } from 'commander'
import { withoutCredentials } from '../../lib/internal/base.ts'
import { version } from '../base/config/version.ts'
import { addKeyFlag, takeKeyFlags, warnOfUnusedKey } from '../tooling/local/storage-key.ts'
import { exitCodes, isExit } from '../tooling/terminal/exit.ts'
import { withHelpSpeltOut } from '../tooling/terminal/help-flags.ts'
import { withFlagsLast } from '../tooling/terminal/leading-flags.ts'
import { examples, say } from '../tooling/terminal/output.ts'
import { refuseUrls } from '../tooling/terminal/paths.ts'
import { withAdvice, withOwnCommandName } from './habits.ts'

const exitCodesHelp = `

Exit codes:
  0  done
  1  key or user not found, or a check or a request failed
  2  wrong arguments, options or configuration
  3  no connection to the server, or the server or database could not start
  4  damaged data`

/** All commands, under their headings in `--help`. */
const groups: Readonly<Record<string, Readonly<Record<string, () => Promise<Command>>>>> = {
  'Servers and clusters:': {
    serve: async () => (await import('./serve/serve.ts')).serveCommand(),
    ping: async () => (await import('./ping.ts')).pingCommand(),
    status: async () => (await import('./status.ts')).statusCommand(),
    'console-url': async () => (await import('./console-url.ts')).consoleUrlCommand(),
    config: async () => (await import('./config.ts')).configCommand(),
    user: async () => (await import('./user.ts')).userCommand(),
    function: async () => (await import('./function.ts')).functionCommand(),
    certs: async () => (await import('./certificates/certs.ts')).certsCommand(),
    cluster: async () => (await import('./cluster.ts')).clusterCommand(),
    shards: async () => (await import('./shards/shards.ts')).shardsCommand()
  },
  'Keys and values:': {
    set: async () => (await import('./set.ts')).setCommand(),
    get: async () => (await import('./get.ts')).getCommand(),
    del: async () => (await import('./del.ts')).delCommand(),
    scan: async () => (await import('./scan.ts')).scanCommand(),
    index: async () => (await import('./indexes/index.ts')).indexCommand(),
    query: async () => (await import('./indexes/query.ts')).queryCommand(),
    shell: async () => (await import('./shell/shell.ts')).shellCommand(),
    import: async () => (await import('./import.ts')).importCommand(),
    export: async () => (await import('./export.ts')).exportCommand()
  },
  'Backups and copies:': {
    backup: async () => (await import('./backup.ts')).backupCommand(),
    backups: async () => (await import('./backup.ts')).backupsCommand(),
    restore: async () => (await import('./restore.ts')).restoreCommand(),
    checkpoint: async () => (await import('./checkpoint.ts')).checkpointCommand()
  },
  'Data directories:': {
    console: async () => (await import('./console.ts')).consoleCommand(),
    doctor: async () => (await import('./doctor/doctor.ts')).doctorCommand(),
    verify: async () => (await import('./verify.ts')).verifyCommand(),
    inspect: async () => (await import('./inspect.ts')).inspectCommand(),
    compact: async () => (await import('./compact.ts')).compactCommand(),
    repair: async () => (await import('./repair.ts')).repairCommand(),
    'reset-time': async () => (await import('./reset-time.ts')).resetTimeCommand(),
    encrypt: async () => (await import('./encryption.ts')).encryptCommand(),
    rekey: async () => (await import('./encryption.ts')).rekeyCommand(),
    decrypt: async () => (await import('./encryption.ts')).decryptCommand()
  },
  'Tools:': {
    bench: async () => (await import('./bench/bench.ts')).benchCommand(),
    simulate: async () => (await import('./simulate.ts')).simulateCommand(),
    completion: async () => (await import('./completion.ts')).completionCommand()
  }
}

/** If `name` is that of a command, the program has only that one, because loading all takes longer. */
export async function createProgram(name = ''): Promise<Command> {
  const isCommand = Object.values(groups).some((commands) => Object.hasOwn(commands, name))
  const isAlone = isCommand ? name !== 'completion' : name === '--version' || name === '-V'
  const program = new Command('varve')
    .description(
      'varve, an LSM-tree key-value store: starts a server, sends commands to one, and maintains data directories'
    )
    .version(version())
    .enablePositionalOptions()
    .addHelpText('after', examples('varve serve', 'varve set hello world', 'varve get hello') + exitCodesHelp)
    .hook('preAction', (_, command) => refuseUrls(command))
    .hook('preAction', (_, command) => takeKeyFlags(command))
    .hook('postAction', () => warnOfUnusedKey())
  for (const [heading, commands] of Object.entries(groups)) {
    for (const [each, create] of Object.entries(commands))
      if (!isAlone || each === name) program.addCommand((await create()).helpGroup(heading))
  }
  program.commandsGroup('Tools:').helpCommand(true)
  for (const command of withSubcommands(program)) {
    addKeyFlag(command)
    command.helpOption('--help', 'print this help; so does -h without other arguments')
    command.configureOutput({ outputError: (error, write) => write(withAdvice(pathOf(command).trim(), error)) })
    command.exitOverride().showHelpAfterError(`(varve ${pathOf(command)}--help shows how it is called)`)
  }
  return program
}

/** Runs a command line; returns the exit code. */
export async function runProgram(argv: readonly string[]): Promise<number> {
  // This answer needs no commander, which takes longer to load than all else.
  if (argv.length === 3 && argv[2] === '--version') {
    process.stdout.write(`${version()}\n`)
    return exitCodes.done
  }
  try {
    const program = await createProgram(normalized(argv)[2])
    await program.parseAsync(normalized(withHelpSpeltOut(program, withOwnCommandName(argv))))
    return typeof process.exitCode === 'number' ? process.exitCode : exitCodes.done
  } catch (error) {
    // commander has already printed the message.
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitCodes.done : exitCodes.usage
    if (!isExit(error)) throw error
    say(withoutCredentials(error.message))
    return error.exitCode
  }
}

const normalized = (argv: readonly string[]): readonly string[] => withOwnCommandName(withFlagsLast(argv))

function withSubcommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(withSubcommands)]
}

function pathOf(command: Command): string {
  return command.parent === null ? '' : `${pathOf(command.parent)}${command.name()} `
}
