/** Follows docs/start/install.md and the README's examples outside the checkout, on the oldest supported Node.js. Needs git, MariaDB and the npm registry. */
import { cpSync, existsSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { freePort } from '../cluster/support/free-port.ts'
import { launch } from '../support/processes.ts'
import { Shell as BaseShell, nodePackage, OLDEST_NODE, OLDEST_NODE_PACKAGE } from '../support/shell.ts'
import { bundledPackageCases } from './bundled-packages.ts'
import { expectWorkingConsole } from './console/smoke.ts'

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 })

const ROOT = resolve(import.meta.dirname, '../..')
const README = readFileSync(join(ROOT, 'README.md'), 'utf8')
const INSTALL_PAGE = readFileSync(join(ROOT, 'docs/start/install.md'), 'utf8')
/** Includes the optional RocksDB binding. */
const SLUICE_BUDGET = { megabytes: 102, packages: 155 }
const CLIENT_BUDGET = { megabytes: 8, packages: 12 }
const LISTENING = /^listening on (\S+)\n/m
const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

const scratch = temporaryDirectory('sluice-install-')
const clone = join(scratch.path, 'clone')
const tools = join(scratch.path, 'tools')
const oldestNodeBin = join(tools, 'node_modules/oldest-node/bin')
let cloneInstallOutput: string

class Shell extends BaseShell {
  /** Runs a broker until the test ends. Resolves when it accepts clients. */
  async serve(command: string): Promise<{ bootstrap: string; output: () => string }> {
    const options = { cwd: this.cwd, env: this.env, detached: true }
    const broker = launch(['sh', '-c', `${command} --listen 127.0.0.1:0 2>&1`], options)
    onTestFinished(() => broker.kill('SIGTERM'))
    const [, bootstrap = ''] = await broker.printed(LISTENING, 90_000)
    return { bootstrap, output: broker.output }
  }
}

/** The page's command that starts with `prefix`, with the clone's path filled in. */
function documented(prefix: string): string {
  const line = INSTALL_PAGE.split('\n').find((candidate) => candidate.startsWith(prefix))
  if (line === undefined) throw new Error(`install.md has no command that starts with "${prefix}"`)
  return line.replace(/\s+#.*/, '').replace('/path/to/sluice', clone)
}

function testingExample(markdown: string): string {
  const blocks = [...markdown.matchAll(/```js\n(.*?)```/gs)].map(([, code = '']) => code)
  return (
    blocks.find((code) => code.includes('sluice/testing')) ?? expect.unreachable('no sluice/testing example')
  )
}

/** Writes `program` to each of `files`, and its JavaScript beside it. */
async function compile(shell: Shell, module: string, files: string[], program: string): Promise<void> {
  for (const file of files) shell.write(file, program)
  const options = `--strict --target es2022 --lib es2022 --skipDefaultLibCheck --typeRoots ${tools}/node_modules/@types --types node`
  await shell.run(
    `node ${tools}/node_modules/typescript/bin/tsc ${options} --module ${module} ${files.join(' ')}`,
  )
}

async function expectWithinBudget(shell: Shell, budget: typeof SLUICE_BUDGET): Promise<void> {
  const megabytes = Number.parseInt(await shell.run('du -sm node_modules'), 10)
  expect(megabytes, 'installed megabytes').toBeLessThanOrEqual(budget.megabytes)

  const { packages } = JSON.parse(shell.read('node_modules/.package-lock.json'))
  expect(Object.keys(packages).length, 'installed packages').toBeLessThanOrEqual(budget.packages)
}

async function expectRoundTrip(
  shell: Shell,
  sluice: string,
  bootstrap: string,
  codecs = ['none'],
): Promise<void> {
  const values = codecs.map((codec) => codec.repeat(100))
  for (const [index, codec] of codecs.entries())
    await shell.run(
      `echo ${values[index]} | ${sluice} produce orders --compression ${codec} --bootstrap ${bootstrap}`,
    )
  expect(await shell.run(`${sluice} consume orders --from-beginning --bootstrap ${bootstrap}`)).toBe(
    values.join('\n'),
  )
}

function writeFirstExample(shell: Shell, markdown: string, bootstrap: string): void {
  const example = /```js\n(.*?)```/s.exec(markdown)?.[1] ?? ''
  shell.write('example.mjs', example.replace('localhost:9092', bootstrap))
}

/** The README's first example, with stock kafkajs. */
async function expectKafkajsExample(shell: Shell, sluice: string, bootstrap: string): Promise<void> {
  cpSync(join(ROOT, 'node_modules/kafkajs'), join(shell.cwd, 'node_modules/kafkajs'), { recursive: true })
  writeFirstExample(shell, README, bootstrap)
  await shell.run('node example.mjs')
  expect(await shell.run(`${sluice} consume orders --from-beginning --bootstrap ${bootstrap}`)).toMatch(
    /^first$/m,
  )
}

async function expectClientExample(shell: Shell): Promise<void> {
  await using cluster = await startCluster()
  writeFirstExample(shell, shell.read('node_modules/sluice-client/README.md'), cluster.bootstrap.join())
  expect(await shell.run('node example.mjs')).toBe('en: hello')
}

beforeAll(async () => {
  const toolShell = new Shell(tools)
  toolShell.write('package.json', '{}')
  await toolShell.run(
    `npm install --ignore-scripts ${OLDEST_NODE_PACKAGE} ${nodePackage('too-old-node', '24.24.0')} jest@30 typescript@5.9 @types/node@26`,
  )

  // Copies the working tree, so that uncommitted changes are tested too.
  const untracked = new Set(
    ['.git', 'node_modules', 'dist', 'data', 'release'].map((name) => join(ROOT, name)),
  )
  cpSync(ROOT, clone, { recursive: true, filter: (path) => !untracked.has(path) })
  const shell = new Shell(clone, oldestNodeBin)
  await shell.run(
    'git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test',
  )
  cloneInstallOutput = await shell.run(`exec 2>&1; ${documented('npm ci && npm pack')}`)
})

beforeAll(async () => {
  await new Shell(clone, oldestNodeBin).run(documented('npm run pack:client'))
})

afterAll(() => scratch.remove())

describe(`a checkout on Node.js ${OLDEST_NODE}`, () => {
  it('installs without engine warnings', () => {
    expect(cloneInstallOutput).toMatch(/added \d+ packages/)
    expect(cloneInstallOutput).not.toContain('EBADENGINE')
  })

  it.each(['node bin/sluice.js start', 'node tools/prepare.js', 'node tools/build.js'])(
    'refuses Node.js 24 in one line: %s',
    async (command) => {
      const shell = new Shell(clone, join(tools, 'node_modules/too-old-node/bin'))
      expect(await shell.run(`${command} 2>&1 || echo $?`)).toBe(
        'sluice: Node.js 26.9 or later is required; this is v24.24.0.\n1',
      )
    },
  )

  it('serves a record with npm start, and prints no bundler output', async () => {
    const shell = new Shell(clone, oldestNodeBin)
    const { bootstrap, output } = await shell.serve('npm start --')
    await expectRoundTrip(shell, 'npx --no sluice', bootstrap)
    expect(output()).not.toMatch(/rolldown|chunk|\.js\.map/)
  })

  it('runs tests with npm test', async () => {
    // The flag skips only `pretest`, the same build that `npm start` has run.
    const output = await new Shell(clone, oldestNodeBin).run(
      'npm test --ignore-scripts -- test/protocol/records/zstd.test.ts',
    )
    expect(output).toMatch(/Test Files +1 passed/)
  })
})

describe(`an installation on Node.js ${OLDEST_NODE}`, () => {
  const sluice = 'node_modules/.bin/sluice'

  async function install(name: string, command: string): Promise<Shell> {
    const shell = new Shell(join(scratch.path, name), oldestNodeBin)
    shell.write('package.json', JSON.stringify({ scripts: { 'node-version': 'node -v' } }))
    await shell.run(command)
    return shell
  }

  async function expectWorkingInstall(shell: Shell): Promise<void> {
    expect(await shell.run('npm run --silent node-version')).toBe(`v${OLDEST_NODE}`)
    await expectWithinBudget(shell, SLUICE_BUDGET)
    const { bootstrap } = await shell.serve(documented('npx --no -- sluice start'))
    await expectRoundTrip(shell, sluice, bootstrap)
    await expectKafkajsExample(shell, sluice, bootstrap)
    shell.write('example.mjs', testingExample(README))
    expect(await shell.run('node example.mjs')).toContain('127.0.0.1:')
  }

  it('installs from a git URL', async () => {
    await expectWorkingInstall(await install('git', documented('npm install --save-dev git+')))
  })

  describe('with --omit=optional --ignore-scripts', () => {
    async function installBare(name: string, prefix: string): Promise<Shell> {
      const shell = await install(name, `${documented(prefix)} --omit=optional --ignore-scripts`)
      for (const native of ['snappy', 'lz4-napi', '@node-rs/crc32'])
        expect(existsSync(join(shell.cwd, 'node_modules', native)), native).toBe(false)
      return shell
    }

    it('sluice-client runs the example of its README', async () => {
      await expectClientExample(await installBare('bare-client', 'npm install /'))
    })

    it("sluice runs the README's examples", async () => {
      const shell = await installBare('bare', 'npm install --save-dev /')
      const { bootstrap } = await shell.serve(documented('npx --no -- sluice start'))
      await expectRoundTrip(shell, sluice, bootstrap, CODECS)
      await expectKafkajsExample(shell, sluice, bootstrap)

      shell.write('example.mjs', testingExample(README))
      expect(await shell.run('node example.mjs')).toContain('127.0.0.1:')
    })
  })

  it('installs globally', async () => {
    const shell = await install('global', `${documented('npm install --global')} --prefix prefix`)
    const { bootstrap } = await shell.serve('prefix/bin/sluice start')
    await expectRoundTrip(shell, 'prefix/bin/sluice', bootstrap)
  })

  describe('sluice-client, without install scripts', () => {
    let shell: Shell
    beforeAll(async () => {
      shell = await install('client', `${documented('npm install /')} --engine-strict --ignore-scripts`)
    })

    it('stays within its budget', () => expectWithinBudget(shell, CLIENT_BUDGET))

    // Without @node-rs/crc32 the client still works, but slowly, so no other test would miss it.
    it('has the licence, and only the codecs as dependencies, at the versions of sluice', () => {
      const { version, dependencies, optionalDependencies } = JSON.parse(
        readFileSync(join(ROOT, 'package.json'), 'utf8'),
      )
      const client = JSON.parse(shell.read('node_modules/sluice-client/package.json'))
      expect(client.dependencies).toEqual({})
      expect(Object.keys(client.optionalDependencies)).toEqual(['@node-rs/crc32', 'lz4-napi', 'snappy'])
      expect(Object.keys(client.peerDependencies)).toEqual(['@opentelemetry/api'])
      expect(client.peerDependenciesMeta).toEqual({ '@opentelemetry/api': { optional: true } })
      expect({ version, dependencies, optionalDependencies }).toMatchObject({
        version: client.version,
        dependencies: client.dependencies,
        optionalDependencies: client.optionalDependencies,
      })
      expect(shell.read('node_modules/sluice-client/LICENSE')).toContain('Apache License')
    })

    it('runs the example of its README', () => expectClientExample(shell))

    it.each([
      ['secure.mjs', `import { Client } from 'sluice-client'`],
      ['secure.cjs', `const { Client } = require('sluice-client')`],
    ])('sends and reads every codec over TLS and SASL in %s', async (file, header) => {
      await using cluster = await startCluster({ tls: true, users: { alice: 'secret' }, topics: ['t'] })
      const logins = (['plain', 'scram-sha-256', 'scram-sha-512'] as const).map((mechanism) =>
        cluster.clientOptions('alice', mechanism),
      )
      // Small batches are compressed on the event loop and large ones in the thread pool, which loads the codecs separately.
      const values = CODECS.flatMap((codec) => [100, 100_000].map((repeats) => ({ codec, repeats })))
      shell.write(
        file,
        `${header}
        async function main() {
          const clients = ${JSON.stringify(logins)}.map(({ brokers, ...security }) => new Client({ bootstrap: brokers, ...security }))
          const values = ${JSON.stringify(values)}
          for (const [index, { codec, repeats }] of values.entries()) {
            const producer = clients[index % clients.length].producer({ compression: codec })
            await producer.send('t', { partition: 0, key: codec, value: codec.repeat(repeats) })
          }
          const received = []
          for await (const { key, value } of clients[0].consumer({ groupId: 'g', topics: ['t'] })) {
            received.push({ codec: String(key), repeats: String(value).split(key).length - 1 })
            if (received.length === values.length) break
          }
          for (const client of clients) await client.close()
          console.log(JSON.stringify(received))
        }
        main()`,
      )
      expect(JSON.parse(await shell.run(`node ${file}`))).toEqual(values)
    })

    it.each([
      ['commonjs', ['types.ts']],
      ['node16', ['types.cts', 'types.mts']],
    ])('has types for --module %s in %j', async (module, files) => {
      await using cluster = await startCluster({ topics: ['sizes'] })
      const program = `import { Client, defineTopic, serializers } from 'sluice-client'
        import { Kafka } from 'sluice-client/kafkajs'
        const sizes = defineTopic('sizes', { value: serializers.json<{ nodes: number }>() })
        // @ts-expect-error
        const mistyped = (client: Client) => client.producer().send(sizes, { value: { nodes: 'one' } })
        async function main() {
          await using client = new Client({ bootstrap: process.argv[2] })
          const admin = new Kafka({ brokers: [process.argv[2]] }).admin()
          await admin.listTopics().finally(admin.disconnect)
          const { brokers } = await client.admin.describeCluster()
          await client.producer().send(sizes, { value: { nodes: brokers.length } })
          console.log(brokers.length)
        }
        void main()`
      await compile(shell, module, files, program)
      for (const file of files)
        expect(await shell.run(`node ${file.replace(/ts$/, 'js')} ${cluster.bootstrap}`)).toBe('1')
    })
  })

  describe('installed from a tarball, without install scripts', () => {
    let shell: Shell
    beforeAll(async () => {
      shell = await install(
        'tarball',
        `${documented('npm install --save-dev /')} --engine-strict --ignore-scripts`,
      )
    })

    it("serves a record and keeps the project's Node.js", () => expectWorkingInstall(shell))

    bundledPackageCases(() => shell, sluice)

    it('replicates every codec on three nodes', async () => {
      const ports = [await freePort(), await freePort(), await freePort()]
      const quorum = ports.map((port, index) => `${index + 1}@127.0.0.1:${port}`).join()
      const start = (id: number) =>
        shell.serve(`${sluice} start --node-id ${id} --quorum ${quorum} --data-dir node-${id}`)
      const [{ bootstrap }] = await Promise.all([start(1), start(2), start(3)])
      const create = `${sluice} topic create orders -p 1 -r 3 -c min.insync.replicas=3 --bootstrap ${bootstrap}`
      await vi.waitFor(() => shell.run(create), { timeout: 60_000, interval: 500 })
      await expectRoundTrip(shell, sluice, bootstrap, CODECS)
    })

    it('serves the console, whose filters run in a process of their own', async () => {
      const { bootstrap } = await shell.serve(`${sluice} start --data-dir console`)
      await expectRoundTrip(shell, sluice, bootstrap)
      const { bootstrap: address } = await shell.serve(`${sluice} console start --bootstrap ${bootstrap}`)
      await expectWorkingConsole(`http://${address}`, 'orders')
    })

    it('runs the trading example, in memory and on RocksDB', async () => {
      for (const file of ['trading.js', 'trading-topology.js'])
        cpSync(join(ROOT, 'examples/streams', file), join(shell.cwd, 'trading', file))
      shell.write('trading/package.json', '{ "type": "module" }')
      const signals = '14:32 buy ACME at 103\n14:34 sell ACME at 99\n14:36 buy ACME at 102'
      expect(await shell.run('node trading/trading.js memory')).toBe(signals)
      expect(await shell.run('node trading/trading.js')).toBe(signals)
      expect(await shell.run('node trading/trading.js rocksdb')).toBe(signals)
    })

    it('locks the data directory without relying on the pid file', async () => {
      await shell.serve(`${sluice} start --data-dir locked`)
      const second = shell.run(`rm locked/.lock; exec ${sluice} start --data-dir locked --listen 127.0.0.1:0`)
      await expect(second).rejects.toThrow(/another (process|broker)/i)
    })

    it('runs in jest without flags', async () => {
      cpSync(join(ROOT, 'node_modules/kafkajs'), join(shell.cwd, 'node_modules/kafkajs'), { recursive: true })
      shell.write(
        'example.test.js',
        testingExample(readFileSync(join(ROOT, 'docs/build/testing.md'), 'utf8')),
      )
      shell.write(
        'replacement.test.js',
        shell.read('example.test.js').replace("'kafkajs'", "'sluice/kafkajs'"),
      )
      shell.write(
        'on-disk.test.js',
        `const { startCluster } = require('sluice/testing')
        test.each(['gzip', 'snappy', 'lz4', 'zstd'])('recompresses to %s on disk and restarts', async (codec) => {
          const topics = [{ name: 't', configs: { 'compression.type': codec } }]
          const cluster = await startCluster({ storage: 'directory', topics, records: { t: ['a', 'b'.repeat(500000)] } })
          await cluster.restart(1)
          await cluster.close()
        })`,
      )
      shell.write(
        'client.test.js',
        `const { Client } = require('sluice/client')
        const { startCluster } = require('sluice/testing')
        test.each(['gzip', 'snappy', 'lz4', 'zstd'])('the client processes %s over TLS', async (compression) => {
          const cluster = await startCluster({ tls: true, users: { alice: 'secret' } })
          const { brokers, ...security } = cluster.clientOptions('alice')
          const client = new Client({ bootstrap: brokers, ...security })
          await client.producer({ compression }).send('t', { value: 'a'.repeat(200000) })
          const record = await new Promise((resolve, reject) => client.process({ groupId: 'g', topics: ['t'] }, resolve).catch(reject))
          expect(record.value).toHaveLength(200000)
          await client.close()
          await cluster.close()
        })`,
      )
      shell.write(
        'registry.test.js',
        `const { RegistryClient, avroSerializer } = require('sluice/serde')
        const { startCluster } = require('sluice/testing')
        test('a registry stores a schema', async () => {
          const cluster = await startCluster({ registry: true })
          const serializer = avroSerializer(new RegistryClient({ url: cluster.registryUrl }), { schema: '"string"' })
          const context = { topic: 't', field: 'value' }
          expect(await serializer.deserialize(await serializer.serialize('a', context), context)).toBe('a')
          await cluster.close()
        })`,
      )
      cpSync(join(ROOT, 'test/embedded/fake-timers/scenarios.cjs'), join(shell.cwd, 'scenarios.cjs'))
      shell.write(
        'fake-timers.test.js',
        `jest.useFakeTimers()
        const library = { ...require('kafkajs'), ...require('sluice/testing'), ...require('sluice/client') }
        test.each(Object.entries(require('./scenarios.cjs')))('%s', (_, scenario) => scenario(library, () => {}))`,
      )
      const report = await shell.run(
        `node ${tools}/node_modules/jest/bin/jest.js --json --runInBand --testTimeout 60000`,
      )
      expect(JSON.parse(report)).toMatchObject({ numPassedTests: 15, numFailedTests: 0 })
    })

    it.each([
      ['commonjs', ['types.ts']],
      ['node16', ['types.cts', 'types.mts']],
    ])('has types for --module %s in %j', async (module, files) => {
      const program = `import { Client, defineTopic, serializers } from 'sluice/client'
        import { Kafka, logLevel } from 'sluice/kafkajs'
        import { StreamsBuilder } from 'sluice/streams'
        import { startCluster } from 'sluice/testing'
        async function main() {
          await using cluster = await startCluster({ nodes: 3 })
          await using client = new Client({ bootstrap: cluster.bootstrap })
          const sizes = defineTopic('sizes', { value: serializers.json<{ nodes: number }>() })
          new Kafka({ brokers: [...cluster.bootstrap], logLevel: logLevel.WARN }).logger().info('hidden')
          new StreamsBuilder().stream(sizes).nonNull().mapValues(({ nodes }) => nodes.toFixed())
          const { brokers } = await client.admin.describeCluster()
          await client.producer().send(sizes, { value: { nodes: brokers.length } })
          const stop = new AbortController()
          await client.process({ groupId: 'g', topics: [sizes], signal: stop.signal }, ({ value }) => {
            console.log(value?.nodes.toFixed())
            stop.abort()
          })
        }
        void main()`
      await compile(shell, module, files, program)
      for (const file of files) expect(await shell.run(`node ${file.replace(/ts$/, 'js')}`)).toBe('3')
    })
  })
})
