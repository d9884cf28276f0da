// Creates an application that has the varve of this clone installed, with a given addon, to test it on other runtimes.
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { inRoot } from './project.mjs'

/** Creates the application in `folder`. The file `addon` takes the place of the package's file `prebuild`. */
export function stageUser(folder, addon, prebuild) {
  const modules = join(folder, 'node_modules')
  const varve = join(modules, 'varve')
  for (const name of ['package.json', 'dist', 'native/index.cjs'])
    cpSync(inRoot(name), join(varve, name), { recursive: true })
  mkdirSync(dirname(join(varve, prebuild)), { recursive: true })
  cpSync(addon, join(varve, prebuild))
  const { dependencies } = JSON.parse(readFileSync(inRoot('package.json'), 'utf8'))
  for (const name of Object.keys(dependencies)) {
    mkdirSync(dirname(join(modules, name)), { recursive: true })
    symlinkSync(inRoot('node_modules', name), join(modules, name), 'junction')
  }
  for (const name of ['library.mjs', 'client.mjs']) cpSync(inRoot('test', 'runtimes', name), join(folder, name))
  writeFileSync(join(folder, 'package.json'), '{ "name": "user", "private": true, "type": "module" }\n')
}
