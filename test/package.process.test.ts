/** The manifest, the lock file, the exports and the launcher. test/integration/install.test.ts installs the package for real. */
import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import { startCluster } from '../src/embedded/testing.ts'
import { execute, tryExecuteSync } from './support/processes.ts'
import { testDirectory } from './support/test-directory.ts'

const ROOT = resolve(import.meta.dirname, '..')

interface LockedPackage {
  resolved?: string
}

describe('the lock file', () => {
  const packages = Object.values<LockedPackage>(
    JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')).packages,
  )

  it('has no registry URLs', () => {
    expect(packages.filter(({ resolved }) => resolved?.includes('://'))).toEqual([])
  })
})

describe.each([
  { system: 'module', load: (name) => `await import('${name}')`, extension: 'js' },
  { system: 'commonjs', load: (name) => `require('${name}')`, extension: 'cjs' },
])('sluice/client as $system', ({ system, load, extension }) => {
  /** Resolves to the program's output, once it has exited by itself. */
  async function run(body: string): Promise<string> {
    const program = `(async () => { const { Client, ClientError } = ${load('sluice/client')}\n${body} })()`
    const options = { cwd: ROOT, timeout: 20_000 }
    return (await execute([process.execPath, `--input-type=${system}`, '-e', program], options)).trim()
  }

  it('loads no broker code', () => {
    const files = new Set([`client.${extension}`])
    const modules = new Set<string>()
    for (const file of files) {
      const code = readFileSync(join(ROOT, 'dist', file), 'utf8')
      for (const [, chunk] of code.matchAll(/["']\.\/([\w-]+\.c?js)["']/g)) files.add(chunk)
      for (const [, module] of code.matchAll(/^\/\/ src\/([\w-]+)/gm)) modules.add(module)
    }
    expect([...modules].sort()).toEqual(['client', 'common', 'protocol', 'runtime', 'security'])
  })

  it('leaves no handle open after close', async () => {
    await using cluster = await startCluster({ topics: ['t'] })
    const output = await run(`
      const client = new Client({ bootstrap: '${cluster.bootstrap}' })
      await client.producer().send('t', { value: 'a' })
      await client.consumer({ groupId: 'reader', topics: ['t'] }).poll()
      await new Promise((resolve) => client.process({ groupId: 'worker', topics: ['t'] }, resolve))
      await new Promise((resolve) => client.transform({ groupId: 'copier', transactionalId: 'copier', topics: ['t'] }, resolve))
      await client.close()
      // A connection has a timer until its socket has closed.
      while (process.getActiveResourcesInfo().includes('TCPSocketWrap')) await new Promise(setImmediate)
      await new Promise(setImmediate)
      console.log(JSON.stringify(process.getActiveResourcesInfo()))`)
    expect(JSON.parse(output)).not.toContain('Timeout')
  })

  it('keeps the process alive while it retries without a connection', async () => {
    const cluster = await startCluster()
    await cluster.close()
    const output = await run(`
      const client = new Client({ bootstrap: '${cluster.bootstrap}', retryMs: 200 })
      await client.admin.listTopics().catch((error) => console.log(error.code, error.cause.code))`)
    expect(output).toBe('CONNECTION_FAILED ECONNREFUSED')
  })

  it('shares its classes with sluice/testing', async () => {
    const output = await run(`
      const cluster = await (${load('sluice/testing')}).startSimulation()
      const client = new Client(cluster.client())
      await cluster.settled(client.admin.listOffsets([{ topic: 'none', partition: 0 }], 'latest'))
        .catch((error) => console.log(error.cause instanceof ClientError, error.code))
      await cluster.close()`)
    expect(output).toBe('true UNKNOWN_TOPIC_OR_PARTITION')
  })
})

it('offers the names of kafkajs in sluice/kafkajs: by name, as a writable default, and to require', async () => {
  const program = `import { createRequire } from 'node:module'
    import stock from 'kafkajs'
    import all, * as namespace from 'sluice/kafkajs'
    all.Kafka = class extends namespace.Kafka {}
    const { default: _, ...named } = namespace
    for (const api of [stock, all, named, createRequire(import.meta.url)('sluice/kafkajs')])
      console.log(Object.keys(api).sort().join())`
  const stdout = await execute([process.execPath, '--input-type=module', '-e', program], { cwd: ROOT })
  const [stock, ...ours] = stdout.trim().split('\n')
  expect(ours).toEqual([stock, stock, stock])
})

describe('the launcher', () => {
  function scratchDirectory(): string {
    const folder = testDirectory()
    return folder
  }

  function start(root: string, preload: string, cwd = scratchDirectory()) {
    const options = ['--import', `data:text/javascript,${encodeURIComponent(preload)}`]
    const command = [join(root, 'bin/sluice.js'), 'start', '--listen', '127.0.0.1:0']
    return tryExecuteSync([process.execPath, ...options, ...command], { cwd, timeout: 30_000 })
  }

  it.each(['20.19.0', '24.24.0', '26.8.2'])('refuses Node.js %s', (version) => {
    const { code, stderr } = start(
      ROOT,
      `Object.defineProperty(process.versions, 'node', { value: '${version}' })`,
    )
    expect(code).toBe(1)
    expect(stderr).toMatch(/^sluice: Node.js 26.9 or later is required; this is \S+\n$/)
  })

  it('explains a missing build', () => {
    const checkout = scratchDirectory()
    for (const name of ['bin', 'package.json'])
      cpSync(join(ROOT, name), join(checkout, name), { recursive: true })
    expect(start(checkout, '')).toMatchObject({
      code: 1,
      stderr: 'sluice: dist/main.js is missing. Run `npm ci` in the checkout to build it.\n',
    })
  })

  it('refuses to start a broker on Windows, before creating its data directory', () => {
    const cwd = scratchDirectory()
    const preload = `Object.defineProperty(process, 'platform', { value: 'win32' })`
    expect(start(ROOT, preload, cwd)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(
        'sluice: Storing data on Windows is not supported. Run the broker in WSL 2 or in Docker.\n',
      ),
    })
    expect(readdirSync(cwd)).not.toContain('data')
  })
})
