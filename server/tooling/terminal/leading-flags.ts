// Allows the connection flags before the command: `varve --port 9001 get key` means `varve get key --port 9001`.
const withValue = [
  '-h',
  '--host',
  '-p',
  '--port',
  '-u',
  '--url',
  '-s',
  '--socket',
  '-n',
  '--db',
  '--user',
  '--ca',
  '--cacert',
  '--cert',
  '--key'
]
const withoutValue = ['--tls', '--json']

/** Moves leading connection flags behind the arguments of the command, but before a `--`. */
export function withFlagsLast(argv: readonly string[]): readonly string[] {
  const [node = '', program = '', ...args] = argv
  let end = 0
  for (;;) {
    const flag = args[end] ?? ''
    if (withValue.includes(flag)) end += 2
    else if (
      withoutValue.includes(flag) ||
      withValue.some((name) => flag.startsWith(name.length === 2 ? name : `${name}=`))
    )
      end += 1
    else break
  }
  // Without a command the flags stay where they are, and commander reports the error.
  if (end === 0 || end >= args.length) return argv
  const rest = args.slice(end)
  const separator = rest.includes('--') ? rest.indexOf('--') : rest.length
  return [node, program, ...rest.slice(0, separator), ...args.slice(0, end), ...rest.slice(separator)]
}
