// `varve completion bash|zsh|fish|powershell`: prints a completion script, generated from the definitions of the
// commands.
import { Argument, Command } from 'commander'
import { examples, print } from '../tooling/terminal/output.ts'

const shells = ['bash', 'zsh', 'fish', 'powershell'] as const

type Shell = (typeof shells)[number]

export const completionCommand = (): Command =>
  new Command('completion')
    .description('print a script that makes a shell complete the commands and options of varve')
    .addArgument(new Argument('<shell>').choices([...shells]))
    .addHelpText(
      'after',
      examples(
        'source <(varve completion bash)',
        'varve completion bash >> ~/.bashrc',
        'varve completion fish > ~/.config/fish/completions/varve.fish',
        'varve completion powershell > varve.ps1   # then add this line to your $PROFILE: . varve.ps1'
      )
    )
    .action((shell: Shell, _: object, command: Command) => {
      const program = command.parent
      if (program !== null) print(completionScript(shell, program))
    })

export function completionScript(shell: Shell, program: Command): string {
  switch (shell) {
    case 'bash':
      return bashScript(program)
    case 'zsh':
      return `autoload -U +X compinit && compinit\nautoload -U +X bashcompinit && bashcompinit\n${bashScript(program)}`
    case 'fish':
      return fishScript(program)
    case 'powershell':
      return powerShellScript(program)
  }
}

interface CommandPath {
  /** The names behind `varve`, for example `['inspect', 'wal']`. */
  readonly path: readonly string[]
  readonly command: Command
}

function commandPathsOf(command: Command, path: readonly string[] = []): CommandPath[] {
  const here = { path, command }
  return [here, ...command.commands.flatMap((child) => commandPathsOf(child, [...path, child.name()]))]
}

const shownOptions = (command: Command): Command['options'] => command.options.filter(({ hidden }) => !hidden)

const optionsOf = (command: Command): string[] =>
  [...shownOptions(command).flatMap(({ long }) => long ?? []), '--help'].filter(
    (option, i, all) => all.indexOf(option) === i
  )

const wordsOf = (command: Command): string =>
  [...command.commands.map((child) => child.name()), ...optionsOf(command)].join(' ')

function bashScript(program: Command): string {
  const places = commandPathsOf(program)
  const cases = places.map(({ path, command }) => `    '${path.join(' ')}') words='${wordsOf(command)}' ;;`)
  const names = places.filter(({ path }) => path.length > 0).map(({ path }) => `'${path.join(' ')}'`)
  return `# Completion of varve for bash: source this file, or save it in the directory of your completion scripts.
_varve() {
  local place='' next words word current="\${COMP_WORDS[COMP_CWORD]}"
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    next="\${place:+$place }$word"
    case "$next" in ${names.join('|')}) place="$next" ;; esac
  done
  case "$place" in
${cases.join('\n')}
  esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _varve varve`
}

const quoted = (text: string): string => `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`

function fishScript(program: Command): string {
  const lines = ['# Completion of varve for fish: save it as ~/.config/fish/completions/varve.fish']
  for (const { path, command } of commandPathsOf(program)) {
    const children = command.commands.map((child) => child.name())
    const seen = path.map((name) => `__fish_seen_subcommand_from ${name}`)
    const unseen = children.length === 0 ? [] : [`not __fish_seen_subcommand_from ${children.join(' ')}`]
    const when = [...seen, ...unseen].join('; and ')
    const condition = when === '' ? '' : ` -n ${quoted(when)}`
    for (const child of command.commands) {
      lines.push(`complete -c varve -f${condition} -a ${child.name()} -d ${quoted(child.description())}`)
    }
    for (const option of shownOptions(command)) {
      const long = option.long?.replace(/^--/, '')
      const takes = option.required || option.optional ? ' -r' : ''
      if (long !== undefined)
        lines.push(`complete -c varve${condition} -l ${long}${takes} -d ${quoted(option.description)}`)
    }
  }
  return lines.join('\n')
}

function powerShellScript(program: Command): string {
  const places = commandPathsOf(program).map(({ path, command }) => `    '${path.join(' ')}' = '${wordsOf(command)}'`)
  return `# Completion of varve for PowerShell: load it in your $PROFILE.
Register-ArgumentCompleter -Native -CommandName varve -ScriptBlock {
  param($current, $line, $cursor)
  $places = @{
${places.join('\n')}
  }
  $place = ''
  foreach ($word in $line.CommandElements | Select-Object -Skip 1) {
    $next = "$place $word".Trim()
    if ($places.ContainsKey($next)) { $place = $next }
  }
  $places[$place] -split ' ' | Where-Object { $_ -like "$current*" } | ForEach-Object {
    [System.Management.Automation.CompletionResult]::new($_)
  }
}`
}
