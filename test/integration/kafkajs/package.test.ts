/** Packs and installs the tarball that replaces kafkajs. Needs the npm registry. `npm run interop -- kafkajs` runs frameworks on it. */
import { cpSync, mkdirSync, renameSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { build } from 'rolldown'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { Shell } from '../../support/shell.ts'
import { compareTypes } from './type-comparison.ts'

vi.setConfig({ testTimeout: 180_000, hookTimeout: 300_000 })

const ROOT = resolve(import.meta.dirname, '../../..')
const BUDGET_MEGABYTES = 8

/** The checks of type-comparison.ts that fail on purpose. */
const TYPE_DIFFERENCES = [
  // Generic helpers that kafkajs exports by accident.
  'Without is missing',
  'XOR is missing',
  // Ours declares `partitions`, which both have at run time.
  "KafkaJSDeleteTopicRecordsError from kafkajs's",
  "typeof KafkaJSDeleteTopicRecordsError from kafkajs's",
]

// The application lies inside the tools' directory, so it finds their packages, but its own size can be measured.
const scratch = temporaryDirectory('sluice-kafkajs-')
const tools = new Shell(scratch.path)
const application = new Shell(join(scratch.path, 'application'))
const load = createRequire(join(application.cwd, 'package.json'))

async function installTarball(): Promise<void> {
  const name = await new Shell(ROOT).run(
    `npm run --silent pack:kafkajs -- --pack-destination ${scratch.path}`,
  )
  mkdirSync(join(application.cwd, 'vendor'))
  renameSync(join(scratch.path, name), join(application.cwd, 'vendor/kafkajs.tgz'))
  application.write('package.json', '{}')
  await application.run('npm install kafkajs@file:vendor/kafkajs.tgz --ignore-scripts')
}

async function installTools(): Promise<void> {
  tools.write('package.json', '{}')
  // Both compilers can read this version of Node.js's types.
  await tools.run(
    'npm install --ignore-scripts typescript-4.7@npm:typescript@4.7 typescript-5.9@npm:typescript@5.9 @types/node@16 stock-kafkajs@npm:kafkajs@2.2.4',
  )
}

beforeAll(async () => {
  await Promise.all([installTarball(), installTools()])
  for (const file of ['patched-round-trip.cjs', 'strict-program.ts'])
    cpSync(join(import.meta.dirname, file), join(application.cwd, file))
})

afterAll(() => scratch.remove())

it('says what it is, and needs neither scripts nor dependencies', () => {
  const manifest = load('kafkajs/package.json')
  expect(manifest).toMatchObject({
    name: 'kafkajs',
    version: `2.2.4+sluice.${load(join(ROOT, 'package.json')).version}`,
    private: true,
    description: expect.stringContaining("Sluice's replacement"),
  })
  expect(application.read('node_modules/kafkajs/README.md')).toContain("# Sluice's replacement")
  expect(manifest).not.toHaveProperty('dependencies')
  expect(Object.keys(manifest.optionalDependencies)).toEqual(['@node-rs/crc32', 'lz4-napi', 'snappy'])
  expect(application.read('package-lock.json')).not.toContain('hasInstallScript')
})

it(`takes at most ${BUDGET_MEGABYTES} MB`, async () => {
  expect(Number.parseInt(await application.run('du -sm node_modules'), 10)).toBeLessThanOrEqual(
    BUDGET_MEGABYTES,
  )
})

it.each(['', '/src/errors.js', '/src/consumer/assignerProtocol.js'])(
  'offers every name of kafkajs%s to require and import',
  async (path) => {
    const names = Object.keys(load(`stock-kafkajs${path}`)).sort()
    expect(Object.keys(load(`kafkajs${path}`)).sort()).toEqual(names)

    application.write(
      'names.mjs',
      `import all, * as named from 'kafkajs${path}'
    console.log(Object.keys(all).filter((name) => all[name] && named[name] === all[name]).sort().join())`,
    )
    expect(await application.run('node names.mjs')).toBe(names.join())
  },
)

it('classifies errors as kafkajs does', () => {
  const verdicts = (name: string) => {
    const { isKafkaJSError, isRebalancing } = load(`${name}/src/errors`)
    const types = load('stock-kafkajs/src/protocol/error').errorCodes
    return [
      [new (load(name).KafkaJSTimeout)('late'), new Error()].map(isKafkaJSError),
      types.filter(isRebalancing),
    ]
  }
  expect(verdicts('kafkajs')).toEqual(verdicts('stock-kafkajs'))
})

it('lets a patch of the request queue load', () => {
  expect(load('kafkajs/src/network/requestQueue').prototype.scheduleCheckPendingRequests).toBeTypeOf(
    'function',
  )
})

it('passes every call through the files that tracers patch, exactly once', async () => {
  await using cluster = await startCluster({ topics: ['orders'] })
  await using client = new Client({ bootstrap: cluster.bootstrap })
  const { clusterId } = await client.admin.describeCluster()

  expect((await application.run(`node patched-round-trip.cjs ${cluster.bootstrap}`)).split('\n')).toEqual([
    'new Client',
    `producer of ${clusterId}`,
    ...['sendBatch', 'sendBatch', 'sendBatch'],
    'run',
    ...['eachMessage a', 'eachMessage b', 'eachMessage c'],
    `consumer of ${clusterId}`,
    'committed true',
  ])
})

it('works in a bundle, without its native packages', async () => {
  await using cluster = await startCluster({ topics: ['orders'] })
  application.write(
    'send.mjs',
    `import { CompressionTypes, Kafka, logLevel } from 'kafkajs'
    const producer = new Kafka({ brokers: ['${cluster.bootstrap}'], logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    for (const codec of ['None', 'Snappy', 'GZIP'])
      await producer.send({ topic: 'orders', compression: CompressionTypes[codec], messages: [{ partition: 0, value: 'tea'.repeat(100) }] })
        .then(([{ baseOffset }]) => console.log(baseOffset), ({ message }) => console.log(JSON.stringify(message)))
    await producer.disconnect()`,
  )
  await build({
    input: join(application.cwd, 'send.mjs'),
    platform: 'node',
    output: { file: join(tools.cwd, 'bundle.mjs'), minify: true },
  })

  expect((await tools.run('NODE_PATH= node bundle.mjs')).split('\n')).toEqual(['0', '1', '2'])
})

describe.each(['4.7', '5.9'])('with TypeScript %s', (version) => {
  it('compiles a strict program that also compiles for kafkajs', async () => {
    application.write(
      'stock-program.ts',
      application.read('strict-program.ts').replaceAll("'kafkajs'", "'stock-kafkajs'"),
    )
    application.write('deep-import.ts', "export type { Consumer } from 'kafkajs/types'")
    const compiler = load.resolve(`typescript-${version}/bin/tsc`)
    const options =
      '--strict --skipDefaultLibCheck --esModuleInterop --module commonjs --target es2020 --lib es2020 --declaration --outDir out'
    expect(
      await application.run(`node ${compiler} ${options} strict-program.ts stock-program.ts deep-import.ts`),
    ).toBe('')
  })

  it("declares each of kafkajs's names, assignable in both directions", () => {
    const { names, failures } = compareTypes(load(`typescript-${version}`), application.cwd)
    expect(names).toBeGreaterThan(170)
    expect(failures).toEqual(Object.fromEntries(TYPE_DIFFERENCES.map((label) => [label, expect.any(String)])))
  })
})
