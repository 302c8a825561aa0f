/**
 * Runs Debezium and Sluice on one PostgreSQL database, and compares their records. Then checks the handover and the memory.
 *
 *   CONNECTOR_SERVERS=$(.ci/connector-servers) npm run interop -- cdc [events|avro|handover|memory] [--record]
 *
 * It needs Java and Maven, and exits with 1 on a failure. `--record` rewrites the recording that the tests replay.
 */
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { captureConfig, readTopics } from '../../integration/connectors/cdc-support.ts'
import { PASSWORD, startPostgres } from '../../integration/connectors/servers.ts'
import { startWorker } from '../../services/connect/support.ts'
import { eventually } from '../../support/wait.ts'
import { decodeFromRegistry, encodeInJava, KNOWN_AVRO_DIFFERENCES } from '../support/cdc/avro.ts'
import { CHANGES, CONFIGS, JAVA_DEFAULTS, SETUP } from '../support/cdc/cases.ts'
import { compareEvents, KNOWN_DIFFERENCES, toEvents } from '../support/cdc/compare.ts'
import { spawnDebezium } from '../support/cdc/debezium.ts'
import { checkHandover } from '../support/cdc/handover.ts'
import { checkMemory } from '../support/cdc/memory.ts'
import { recordTraffic, saveRecording } from '../support/cdc/traffic.ts'

const words = process.argv.slice(2)

/** Returns the records of each, by topic. Both write the same topics, so each has its own cluster. */
async function captureWithBoth(postgres, cluster, configs, converters = { debezium: {}, sluice: {} }) {
  const names = Object.keys(configs)
  await using javaCluster = await startCluster()
  await using debezium = await spawnDebezium(javaCluster.bootstrap[0], {
    'group.id': 'events',
    ...converters.debezium,
  })
  await using worker = await startWorker(cluster, converters.sluice)
  await postgres.sql(SETUP)

  for (const [name, config] of Object.entries(configs)) {
    await postgres.sql(`CREATE ROLE "${name}" SUPERUSER LOGIN PASSWORD '${PASSWORD}'`)
    await debezium.create(name, captureConfig(postgres, name, { ...config, 'slot.name': `java_${name}` }))
    await worker.create(name, captureConfig(postgres, name, { ...config, 'database.user': name }))
  }
  const streaming = "SELECT FROM pg_stat_replication WHERE state = 'streaming'"
  await eventually(async () => (await postgres.sql(streaming)).length === 2 * names.length, 120_000)
  for (const change of CHANGES) await postgres.sql(change)

  const [[lastXid]] = await postgres.sql('SELECT xmin FROM shard_1 WHERE id = 99')
  const [[endLsn]] = await postgres.sql("SELECT pg_current_wal_flush_lsn() - '0/0'")
  const offsetOf = async ({ call }, name) =>
    (await call(`GET /connectors/${name}/offsets`)).body.offsets?.[0]?.offset
  for (const name of names) {
    await eventually(async () => (await offsetOf(debezium, name))?.txId >= Number(lastXid), 120_000)
    await eventually(async () => (await offsetOf(worker, name))?.lsn_commit >= Number(endLsn), 120_000)
  }

  const readAll = async ({ bootstrap }) => {
    await using client = new Client({ bootstrap })
    return await readTopics(client, new RegExp(`^(__debezium-heartbeat\\.)?(${names.join('|')})\\b`))
  }
  return { debezium: await readAll(javaCluster), sluice: await readAll(cluster) }
}

function report(format: string, { debezium, sluice }, known): void {
  const differences = compareEvents(toEvents(debezium), toEvents(sluice), known)
  for (const difference of differences) console.log(difference)
  console.log(
    `${format}: ${differences.length} unknown differences in ${Object.values(debezium).flat().length} records`,
  )
  if (differences.length > 0) process.exitCode = 1
}

async function checkEvents(postgres): Promise<void> {
  await using cluster = await startCluster()
  const traffic = recordTraffic(Object.keys(CONFIGS))
  const records = await captureWithBoth(postgres, cluster, CONFIGS, { debezium: {}, sluice: JAVA_DEFAULTS })
  report('JSON', records, KNOWN_DIFFERENCES)
  if (words.includes('--record')) saveRecording({ traffic, events: toEvents(records.debezium) })
}

async function checkAvro(postgres): Promise<void> {
  await using cluster = await startCluster({ registry: true })
  const config = {
    'schema.name.adjustment.mode': 'avro',
    'field.name.adjustment.mode': 'avro',
    'table.exclude.list': 'public.generated',
  }
  const both = (entries) =>
    Object.fromEntries(
      ['key', 'value'].flatMap((role) => entries.map(([name, value]) => [`${role}.converter${name}`, value])),
    )
  const records = await captureWithBoth(
    postgres,
    cluster,
    { avro: config },
    {
      debezium: both([['.replace.null.with.default', false]]),
      sluice: both([
        ['', 'AvroConverter'],
        ['.schema.registry.url', cluster.registryUrl],
      ]),
    },
  )
  await encodeInJava(records.debezium)
  await decodeFromRegistry(records.sluice, cluster.registryUrl)
  report('Avro', records, KNOWN_AVRO_DIFFERENCES)
}

const CHECKS = { events: checkEvents, avro: checkAvro, handover: checkHandover, memory: checkMemory }
const selected = Object.keys(CHECKS).filter((name) => words.includes(name))
for (const name of selected.length > 0 ? selected : Object.keys(CHECKS)) {
  const postgres = await startPostgres()
  await CHECKS[name](postgres).finally(() => postgres.close())
}
