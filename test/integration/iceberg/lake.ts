/** A real bucket and REST catalog, other implementations that read them, and the cases that each of those must pass. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { AwsClient } from 'aws4fetch'
import { schemas, Timestamp } from '../../../src/services/connect/api/index.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { Driver } from '../../services/connect/connectors/iceberg/driver.ts'
import { generations, optional, struct } from '../../services/connect/connectors/iceberg/extremes.ts'
import { launch } from '../../support/processes.ts'
import { PASSWORD, startS3 } from '../connectors/servers.ts'

const sinkConfigs = (properties) => ({
  'iceberg.control.commit.interval-ms': '1',
  ...Object.fromEntries(
    Object.entries(properties).map(([name, value]) => [`iceberg.catalog.${name}`, value]),
  ),
})

/** `properties` are for the readers. `rest` and `bucket` are the sink's configs with and without the catalog. */
export async function startLake() {
  const port = await freePort()
  const server = await startS3(undefined, port)
  const signer = new AwsClient({
    accessKeyId: 'test',
    secretAccessKey: PASSWORD,
    service: 's3tables',
    region: 'us-east-1',
  })
  assert.ok((await signer.fetch(`${server.url}/buckets`, { method: 'PUT', body: '{"name":"tables"}' })).ok)

  const s3 = {
    's3.endpoint': server.url,
    's3.path-style-access': 'true',
    's3.access-key-id': 'test',
    's3.secret-access-key': PASSWORD,
    'client.region': 'us-east-1',
  }
  const properties = {
    ...s3,
    uri: `http://127.0.0.1:${port}`,
    prefix: 'tables',
    warehouse: 's3://tables/',
    'rest.sigv4-enabled': 'true',
    'rest.signing-name': 's3',
    'rest.signing-region': 'us-east-1',
  }
  return {
    properties,
    rest: sinkConfigs(properties),
    bucket: sinkConfigs({ ...s3, type: 'hadoop', warehouse: 's3://lake/w' }),
    [Symbol.asyncDispose]: server.close,
  }
}

/** Returns a function that sends its arguments to the program as a line of JSON, and resolves to the result. */
export function converse(command, variables = {}) {
  const aws = {
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: PASSWORD,
    AWS_REGION: 'us-east-1',
  }
  const program = launch(command, { env: { ...process.env, ...aws, no_proxy: '*', ...variables } })
  const lines = program.lines()[Symbol.asyncIterator]()
  const call = async (...request) => {
    program.child.stdin.write(`${JSON.stringify(request)}\n`)
    const { value } = await lines.next()
    const { result, error } = value ? JSON.parse(value) : { error: program.stderr().slice(-3_000) }
    if (error !== undefined) throw new Error(`${request.join(' ')}: ${error}`)
    return result
  }
  const close = async () => {
    program.child.stdin.end()
    await program.exited
  }
  return Object.assign(call, { [Symbol.asyncDispose]: close })
}

/** Readers of directories get keys and an endpoint too, so that they never look for an instance's. */
const NO_BUCKET = {
  's3.endpoint': 'http://127.0.0.1:0',
  's3.access-key-id': 'test',
  's3.secret-access-key': PASSWORD,
}

export function startReaders({ properties = NO_BUCKET } = {}) {
  if (!process.env.ICEBERG_READERS)
    throw new Error('The readers are missing. Run: export ICEBERG_READERS=$(.ci/iceberg-readers)')
  return converse([
    join(process.env.ICEBERG_READERS, 'bin/python'),
    join(import.meta.dirname, 'readers.py'),
    JSON.stringify(properties),
  ])
}

export const idsOf = (rows) => rows.map(({ id }) => Number(id)).sort((a, b) => a - b)

const FILTERS = {
  "text = '\uffff'": [3],
  [`text = '${'😀'.repeat(20)}'`]: [4],
  'price < 0.00': [1, 3],
  'huge > 0.0000000000': [2],
  'big < -1': [1],
  'real < -1.0': [4, 6],
  'flag = true': [1, 2],
  'count IS NULL AND big IS NOT NULL': [3],
}

/** Each of `readers` takes a filter, and returns rows. They read the first schema's files as written, and then merged. */
export async function checkExtremes(configs, readers, without = []) {
  const sink = await new Driver(configs).start()
  const all = []
  for (const { schema, values, expected } of generations(without)) {
    for (const value of values) await sink.commit([value], { schema })
    all.push(...expected)
    for (const read of readers) {
      assert.deepEqual(
        (await read('true')).sort((a, b) => a.id - b.id),
        all,
      )
      for (const [where, ids] of Object.entries(FILTERS))
        assert.deepEqual({ [where]: idsOf(await read(`${where} AND id < 9`)) }, { [where]: ids })
    }
  }
  assert.deepEqual([...sink.halts, ...sink.warnings], [])
  assert.ok((await sink.table()).metadata.snapshots.some(({ summary }) => summary['deleted-data-files'] > 0))
}

const TIME_COLUMNS = ['y', 'm', 'd', 'h', 'i']
const INSTANTS = [
  '1968-12-31T23:59:59.999999',
  '1969-12-31T23:59:59.999999',
  '1970-01-01T00:00:00',
  '2024-02-29T12:00:00',
]

/** A reader finds a row only if it computes the same partition as the sink. */
export async function checkPartitions(configs, read, filteredBefore1970 = TIME_COLUMNS) {
  const each = (value) => Object.fromEntries(TIME_COLUMNS.map((name) => [name, value]))
  const schema = struct({
    id: schemas.int32(),
    region: schemas.string(optional),
    ...each(schemas.timestamp('micros', optional)),
  })
  const sink = await new Driver({
    ...configs,
    'iceberg.tables.kafka-column': '_kafka',
    'iceberg.tables.default-partition-by': 'year(y),month(m),day(d),hour(h),i,region,day(_kafka.timestamp)',
  }).start()
  await sink.commit(
    [
      ...INSTANTS.map((text, id) => ({ id, region: `é/${id}`, ...each(Timestamp.from(`${text}Z`)) })),
      { id: 4 },
    ],
    { schema },
  )

  for (const [id, text] of INSTANTS.entries()) {
    const columns = text < '1970' ? filteredBefore1970 : TIME_COLUMNS
    const where = columns.map((name) => `${name} = '${text}+00:00'`).join(' AND ')
    assert.deepEqual(idsOf(await read(`${where} AND region = 'é/${id}'`)), [id])
  }
  assert.deepEqual(idsOf(await read('h IS NULL AND region IS NULL')), [4])
}
