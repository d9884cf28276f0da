// Keeps tests and their child processes away from AWS, from metadata addresses, and from the developer's credentials.
import childProcess, { ChildProcess } from 'node:child_process'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'

/** The endpoints are no URLs. So a test that names no server of its own fails before anything is sent. */
export const isolatingVariables: Readonly<Record<string, string>> = {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_EC2_METADATA_SERVICE_ENDPOINT: 'none in tests',
  AWS_ENDPOINT_URL: 'none in tests',
  AWS_CONFIG_FILE: join(import.meta.dirname, 'no-config'),
  AWS_SHARED_CREDENTIALS_FILE: join(import.meta.dirname, 'no-credentials')
}

const isolated = Symbol.for('varve.tests.isolatedFromAws')

export function isolateFromAws(): void {
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
  Object.assign(process.env, isolatingVariables)
  if (isolated in childProcess) return
  Object.defineProperty(childProcess, isolated, { value: true })
  // A child with an environment of its own gets the variables that it lacks. All asynchronous calls pass through here.
  mapArguments(ChildProcess.prototype, 'spawn', (options) => {
    const { envPairs } = options as { envPairs: string[] }
    for (const [name, value] of Object.entries(isolatingVariables)) {
      if (!envPairs.some((pair) => pair.startsWith(`${name}=`))) envPairs.push(`${name}=${value}`)
    }
    return options
  })
  for (const name of ['spawnSync', 'execSync', 'execFileSync']) {
    mapArguments(childProcess, name, (argument) => {
      const options = argument as { env?: object } | undefined
      return options?.env ? { ...options, env: { ...isolatingVariables, ...options.env } } : argument
    })
  }
  syncBuiltinESMExports()
}

function mapArguments(owner: object, name: string, map: (argument: unknown) => unknown): void {
  const apply = (call: () => unknown, self: unknown, args: unknown[]) => Reflect.apply(call, self, args.map(map))
  Reflect.set(owner, name, new Proxy(Reflect.get(owner, name), { apply }))
}
