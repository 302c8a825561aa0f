/** The manifest, the lock file and the launcher. test/integration/install.test.ts installs the package for real. */
import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { temporaryDirectory } from '../src/runtime/node/temporary-directory.ts'

const ROOT = resolve(import.meta.dirname, '..')

interface LockedPackage {
  dev?: boolean
  bin?: Record<string, string>
  os?: string
  libc?: string[]
  resolved?: string
}

describe('the lock file', () => {
  const packages = Object.values<LockedPackage>(
    JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')).packages,
  )
  const nodeBinaries = packages.filter(({ bin }) => bin?.node !== undefined)

  it('has no registry URLs', () => {
    expect(packages.filter(({ resolved }) => resolved?.includes('://'))).toEqual([])
  })

  it('installs Node.js for development only', () => {
    expect(new Set(nodeBinaries.map(({ dev }) => dev))).toEqual(new Set([true]))
  })

  // The manifests of these packages omit `libc`. Add it to the lock file again after updating them.
  it('keeps the glibc builds of Node.js off Alpine', () => {
    expect(nodeBinaries.filter(({ os }) => os === 'linux').map(({ libc }) => libc)).toEqual([
      ['glibc'],
      ['glibc'],
    ])
  })
})

describe('the launcher', () => {
  function scratchDirectory(): string {
    const folder = temporaryDirectory('sluice-launcher-')
    onTestFinished(folder.remove)
    return folder.path
  }

  function start(root: string, preload: string, cwd = scratchDirectory()) {
    const options = ['--import', `data:text/javascript,${encodeURIComponent(preload)}`]
    const command = [join(root, 'bin/sluice.js'), 'start', '--listen', '127.0.0.1:0']
    return spawnSync(process.execPath, [...options, ...command], { cwd, encoding: 'utf8', timeout: 30_000 })
  }

  it.each(['18.20.0', '20.18.3'])('refuses Node.js %s', (version) => {
    const { status, stderr } = start(
      ROOT,
      `Object.defineProperty(process.versions, 'node', { value: '${version}' })`,
    )
    expect(status).toBe(1)
    expect(stderr).toMatch(/^sluice: Node.js 20.19 or later is required; this is \S+\n$/)
  })

  it('explains a missing build', () => {
    const checkout = scratchDirectory()
    for (const name of ['bin', 'package.json'])
      cpSync(join(ROOT, name), join(checkout, name), { recursive: true })
    expect(start(checkout, '')).toMatchObject({
      status: 1,
      stderr: 'sluice: dist/main.js is missing. Run `npm ci` in the checkout to build it.\n',
    })
  })

  it('refuses to start a broker on Windows, before creating its data directory', () => {
    const cwd = scratchDirectory()
    // The native codecs are loaded first, because their Windows builds are not installed.
    const preload = `import '${import.meta.resolve('lz4-napi')}'
      import '${import.meta.resolve('snappy')}'
      Object.defineProperty(process, 'platform', { value: 'win32' })`
    expect(start(ROOT, preload, cwd)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining(
        'sluice: Storing data on Windows is not supported. Run the broker in WSL 2 or in Docker.\n',
      ),
    })
    expect(readdirSync(cwd)).not.toContain('data')
  })
})
