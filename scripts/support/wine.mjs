// Runs Node.js for Windows under Wine. Wine is a Debian package, Node.js for Windows comes from conda-forge.
import { spawn } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { output, root, scratch } from './project.mjs'
import { fetchWindowsNode } from './tools.mjs'

const folder = join(scratch, 'windows')
const wine = ['/usr/lib/wine/wine64', '/usr/bin/wine64', '/usr/bin/wine'].find(existsSync)
const env = {
  ...process.env,
  WINEPREFIX: join(folder, 'wine'),
  WINEDEBUG: '-all',
  // Without this, Wine offers to download .NET and a browser.
  WINEDLLOVERRIDES: 'mscoree,mshtml='
}

/** Under Wine 8, Node.js 26 ends at its start with "Fatal process out of memory". Wine 9 has not been tried. */
export const hasWine = wine !== undefined && Number(/^wine-(\d+)/.exec(output(wine, ['--version']) ?? '')?.[1]) >= 9

/** The path under which a Windows program finds a file of this machine. */
export const windowsPath = (path) => `Z:${path.replaceAll('/', '\\')}`

/**
 * Starts a Windows program. Its output goes to the file `log`, because under Wine Node.js cannot write to pipes and
 * terminals of Linux.
 *
 * @returns {{ child: import('node:child_process').ChildProcess, exited: Promise<number> }}
 */
export function startWindows(args, log, options = {}) {
  const descriptor = openSync(log, 'w')
  const child = spawn(wine, args, { cwd: root, env, stdio: ['ignore', descriptor, descriptor], ...options })
  closeSync(descriptor)
  const exited = new Promise((resolve) => {
    child.on('error', () => resolve(127)).on('close', (code) => resolve(code ?? 128))
  })
  return { child, exited }
}

async function preparePrefix() {
  if (existsSync(join(env.WINEPREFIX, 'ready'))) return
  console.log('wine: creating a Windows environment …')
  rmSync(env.WINEPREFIX, { recursive: true, force: true })
  mkdirSync(env.WINEPREFIX, { recursive: true })
  const log = join(folder, 'boot.log')
  // Node.js does not start on versions before Windows 10.
  for (const args of [
    ['wineboot', '--init'],
    ['winecfg', '-v', 'win10']
  ]) {
    if ((await startWindows(args, log).exited) !== 0)
      throw new Error(`${args[0]} failed:\n${readFileSync(log, 'utf8')}`)
  }
  writeFileSync(join(env.WINEPREFIX, 'ready'), '')
}

/** The path of node.exe. Installs it and creates the Wine environment on the first call. */
export async function nodeOfWindows() {
  const node = fetchWindowsNode()
  await preparePrefix()
  return node
}
