// JavaScript runtimes for the platforms of the prebuilt addons, as far as this machine can run or emulate them.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { UnreachableSources, unpack } from './downloads.mjs'
import { CheckError, runIn } from './package.mjs'
import { output } from './project.mjs'
import { fetchTools, Unreachable } from './tools.mjs'

const emulator = '/usr/bin/qemu-aarch64-static'
const arm64Libraries = '/usr/aarch64-linux-gnu'
const muslLoader = '/lib/ld-musl-x86_64.so.1'

/**
 * For each platform, a function that returns the command that runs a script, with its environment variables, or the
 * names of missing Debian packages.
 */
export const runtimes = {
  here: () => ({ command: [process.execPath] }),
  'linux-x64-glibc': () => ({ command: [process.execPath] }),
  'linux-arm64-glibc': () => {
    const libraries = ['libstdc++.so.6', 'libatomic.so.1'].map((name) => join(arm64Libraries, 'lib', name))
    if (![emulator, ...libraries].every(existsSync))
      return { missing: 'qemu-user-static, libstdc++6-arm64-cross and libatomic1-arm64-cross' }
    return { command: [emulator, '-L', arm64Libraries, nodeOfArm64()] }
  },
  'linux-x64-musl': () => {
    if (!existsSync(muslLoader)) return { missing: 'musl' }
    return muslBun()
  }
}

function nodeOfArm64() {
  if (process.env.NODE_LINUX_ARM64) return resolve(process.env.NODE_LINUX_ARM64)
  try {
    return join(unpack('node-linux-arm64', { allowsOlder: true }).directory, 'bin', 'node')
  } catch (error) {
    if (!(error instanceof UnreachableSources)) throw error
    throw new Unreachable(`${error.message} Set NODE_LINUX_ARM64 to the path of its program.`)
  }
}

// Bun's makers publish a build for musl in the npm registry, and it loads the same addons. It needs a libstdc++ for
// musl, which Debian does not have. So linkRuntime() links one from the needed parts of the static libstdc++ for glibc,
// and from the functions below, which glibc has and musl lacks. __cxa_thread_atexit_impl need not run destructors,
// because the threads of these tests end with the process.
const glibcParts = `
#define _GNU_SOURCE
#include <time.h>
#include <unistd.h>
char __libc_single_threaded = 0;
int _dl_find_object(void* pc, void* result) { (void)pc; (void)result; return -1; }
int __cxa_thread_atexit_impl(void (*f)(void*), void* object, void* dso) { (void)f; (void)object; (void)dso; return 0; }
unsigned arc4random(void) { unsigned value = 0; getentropy(&value, sizeof value); return value; }
size_t __strftime_l(char* to, size_t size, const char* format, const struct tm* time, locale_t locale) {
  return strftime_l(to, size, format, time, locale);
}
`

const bunPackage = '@oven/bun-linux-x64-musl'

function muslBun() {
  const folder = fetchTools('bun-musl', [`${bunPackage}@1.5.0`], ['--force'])
  const bun = join(folder, 'node_modules', bunPackage, 'bin', 'bun')
  const libraries = join(folder, 'lib')
  if (!existsSync(join(libraries, 'libstdc++.so.6'))) linkRuntime(bun, libraries)
  return { command: [bun], env: { LD_LIBRARY_PATH: libraries } }
}

function linkRuntime(bun, folder) {
  const symbolsOf = (args) =>
    output('nm', ['-D', ...args])
      ?.split('\n')
      .map((line) => line.trim().split(/\s+/).at(-1)) ?? []
  const copied = [...(output('readelf', ['-rW', bun]) ?? '').matchAll(/_COPY\s+\S+\s+(\S+?)(?:@\S+)? \+/g)].map(
    ([, name]) => name
  )
  const ofMusl = new Set(symbolsOf(['--defined-only', muslLoader]))
  const wanted = [...symbolsOf(['--undefined-only', bun]), ...copied].filter(
    (name) => /^_(Z|_cxa_|_dynamic|_once)/.test(name) && name !== '__cxa_thread_atexit_impl' && !ofMusl.has(name)
  )
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'glibc.c'), glibcParts)
  const compiler = dirname(output('g++', ['-print-file-name=libstdc++.a'])?.trim() ?? '')
  const parts = ['crtbeginS.o', 'libstdc++.a', 'libgcc_eh.a', 'libgcc.a', 'crtendS.o'].map((name) =>
    join(compiler, name)
  )
  const undefinedNames = [...new Set(wanted)].map((name) => `-Wl,-u,${name}`)
  const flags = ['-shared', '-nostdlib', '-O2', '-fPIC', '-Wl,-soname,libstdc++.so.6', '-o', 'libstdc++.so.6']
  runIn(folder, 'gcc', [...flags, ...undefinedNames, 'glibc.c', ...parts])
  if (wanted.length === 0) throw new CheckError('binutils (nm, readelf) are missing')
}
