/**
 * Uses the bundled packages and the dependencies that load on first use, in an installation: a checkout would supply whatever
 * is missing. The cases in install.test.ts with three nodes and with the console use protobufjs and cel-js.
 */
import { parquetReadObjects } from 'hyparquet'
import { expect, it, onTestFinished } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { startMockS3 } from '../broker/object-store/support/mock-s3.ts'
import { golden } from '../security/tls/golden.ts'
import { workerApi } from '../services/connect/support.ts'
import { startMariadb } from './connectors/servers.ts'

const SERDE_PROGRAM = `
  const cluster = await startCluster({ registry: true })
  const registry = new serde.RegistryClient({ url: cluster.registryUrl })
  const serializers = {
    json: serde.jsonSchemaSerializer(registry, { schema: { properties: { day: { type: 'string', format: 'date' } } } }),
    protobuf: serde.protobufSerializer(registry, { schema: 'syntax = "proto3"; message M { int64 id = 1; string day = 2; }' }),
  }
  for (const [topic, serializer] of Object.entries(serializers)) {
    const bytes = await serializer.serialize({ id: 2n ** 53n + 1n, day: '2025-01-31' }, { topic, field: 'value' })
    console.log((await serializer.deserialize(bytes, { topic, field: 'value' })).id)
  }
  await serializers.json.serialize({ day: 'never' }, { topic: 'json', field: 'value' }).catch(({ name }) => console.log(name))
  console.log(await (await fetch(cluster.registryUrl + '/metrics')).text())
  await cluster.close()`

export function bundledPackageCases(shell, sluice: string): void {
  it('has the licences of the bundled packages', () => {
    const licenses = shell().read('node_modules/sluice/dist/LICENSES.md')
    for (const owner of ['Digital Bazaar', 'Eemeli Aro', 'Adaltas']) expect(licenses).toContain(owner)
  })

  it.each(['await import', 'require'])(
    'runs a registry with its metrics, JSON Schema and Protobuf after %s',
    async (load) => {
      shell().write(
        'serde.cjs',
        `void (async () => {
        const serde = ${load}('sluice/serde')
        const { startCluster } = ${load}('sluice/testing')
        ${SERDE_PROGRAM}
      })()`,
      )
      expect(await shell().run('node serde.cjs')).toMatch(
        /^(9007199254740993n\n){2}SerdeError\n.*process_cpu_seconds_total/s,
      )
    },
  )

  it('reads CSV, and writes and reads YAML', async () => {
    await using cluster = await startCluster({ topics: ['rows'] })
    const run = (words: string) => shell().run(`${sluice} ${words} --bootstrap ${cluster.bootstrap}`)
    shell().write('rows.csv', 'name\n"a,b"\n')
    await run('produce rows -f rows.csv --input csv')
    expect(await run('consume rows --from-beginning')).toBe('{"name":"a,b"}')

    shell().write('cluster.yaml', (await run('export')).replace('rows', 'copied'))
    await run('apply -f cluster.yaml --execute')
    expect(await run('topic list')).toContain('copied')
  })

  it.each(['jks', 'p12'])('opens a %s key store, and formats its log for a terminal', async (type) => {
    shell().write(`key.${type}`, Buffer.from(golden.stores[`key-ec-keytool.${type}`], 'base64'))
    shell().write('terminal.cjs', 'process.stderr.isTTY = true')
    const { output } = await shell().serve(
      `node -r ./terminal.cjs ${sluice} start --data-dir ${type} --set listener.security.protocol.map=PLAINTEXT:SSL --set ssl.keystore.location=key.${type} --set ssl.keystore.password=store-secret`,
    )
    expect(output()).toMatch(/\] INFO: /)
  })

  it('copies a MariaDB table to a Parquet file', async () => {
    await using cluster = await startCluster({ topics: ['items'] })
    using store = await startMockS3(
      ({ method }) =>
        ({ GET: { body: '<ListBucketResult></ListBucketResult>' }, HEAD: { status: 404 } })[method],
    )
    const database = await startMariadb()
    onTestFinished(database.close)
    await database.sql(
      "CREATE TABLE items (id INT PRIMARY KEY, name TEXT); INSERT INTO items VALUES (1, 'größe')",
    )

    const { bootstrap: address } = await shell().serve(
      `${sluice} connect start --bootstrap ${cluster.bootstrap}`,
    )
    const worker = workerApi(`http://${address}`)
    await worker.create('source', {
      ...database.config,
      'connector.class': 'JdbcSource',
      'table.whitelist': 'items',
      mode: 'bulk',
    })
    await worker.create('sink', {
      'connector.class': 'S3Sink',
      topics: 'items',
      'format.class': 'ParquetFormat',
      'flush.size': 1,
      'store.url': store.options.endpoint,
      's3.bucket.name': 'lake',
      's3.region': store.options.region,
      'aws.access.key.id': 'test',
      'aws.secret.access.key': 'secret',
    })

    await expect.poll(() => store.objects.size, { timeout: 90_000 }).toBeGreaterThan(0)
    const [file] = store.objects.values()
    expect(await parquetReadObjects({ file: new Uint8Array(file).buffer })).toEqual([
      { id: 1, name: 'größe' },
    ])
  })
}
