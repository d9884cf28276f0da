// Loads the package of another store. varve depends on none of them.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { exit, exitCodes, messageOf } from '../../../tooling/terminal/exit.ts'

/** Loads the first package that is installed in the project of the working directory, or else beside varve. */
export function loadPackage(store: string, names: readonly string[]): { name: string; module: unknown } {
  for (const require of [createRequire(join(process.cwd(), 'package.json')), createRequire(import.meta.url)]) {
    const name = names.find((one) => isInstalled(require, one))
    if (name === undefined) continue
    try {
      return { name, module: require(name) }
    } catch (error) {
      const [why] = messageOf(error).split('\n', 1)
      throw exit(exitCodes.failed, `The package ${name} cannot be loaded. Install it again. ${why}`)
    }
  }
  throw exit(
    exitCodes.usage,
    `Reading a database of ${store} needs the package ${names[0]}, which is not installed. ` +
      `Run varve import in the project that uses the database, or run: npm install ${names[0]}`
  )
}

function isInstalled(require: NodeJS.Require, name: string): boolean {
  try {
    require.resolve(name)
    return true
  } catch {
    return false
  }
}
