// Stands in for kubectl: passes its arguments and its input to the StatefulSet of the test, and prints the answer.
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'

const [path, ...args] = process.argv.slice(2)
const readsInput = args.some((arg) => arg === '-i' || arg === '-' || arg.endsWith('/dev/stdin'))
const request = JSON.stringify({ args, input: readsInput ? await text(process.stdin) : '' })
const { code, stdout, stderr } = JSON.parse(await text(connect(path).end(request)))
process.stdout.write(stdout)
process.stderr.write(stderr)
process.exitCode = code
