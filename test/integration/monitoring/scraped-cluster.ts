/** Three brokers under a kafkajs workload, scraped by a real Prometheus, which must be on the PATH. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { freePort } from '../../cluster/support/free-port.ts'
import { consumerOf, kafkaOf } from '../../cluster/support/kafkajs-client.ts'
import { pause } from '../../faults/support/script.ts'
import { launch } from '../../support/processes.ts'
import { until, WaitTimeout } from '../../support/wait.ts'

export interface Panel {
  readonly title: string
  readonly queries: readonly string[]
}

/** The panels of a Grafana dashboard that have queries, with `variables` filled in. */
export function panelsOf(dashboard, variables: Readonly<Record<string, string>>): Panel[] {
  return (dashboard.panels ?? []).flatMap((panel) => {
    const queries = (panel.targets ?? [])
      .filter(({ expr }) => expr)
      .map(({ expr }) => expr.replace(/\$(\w+)/g, (whole, name) => variables[name] ?? whole))
    return [...(queries.length > 0 ? [{ title: panel.title, queries }] : []), ...panelsOf(panel, variables)]
  })
}

async function startWorkload(cluster: BrokerCluster, cleanup: (() => unknown)[]): Promise<void> {
  const kafka = kafkaOf(cluster.node(1))
  const admin = kafka.admin()
  await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: 3, replicationFactor: 3 }] })
  await admin.createTopics({ topics: [{ topic: 'orders' }] }) // Its error gives the error metrics a series.
  // A group without members.
  await admin.setOffsets({ groupId: 'audit', topic: 'orders', partitions: [{ partition: 0, offset: '0' }] })
  await admin.disconnect()
  const consumer = consumerOf(kafka, 'billing', { maxWaitTimeInMs: 200 })
  const producer = kafka.producer()
  await Promise.all([producer.connect(), consumer.subscribe({ topic: 'orders' })])
  await consumer.run({ eachMessage: async () => {} })
  let isRunning = true
  const producing = (async () => {
    for (; isRunning; await pause(50))
      await producer.send({ topic: 'orders', messages: [{ value: 'order' }] })
  })()
  cleanup.push(async () => {
    isRunning = false
    await producing
    await Promise.all([producer.disconnect(), consumer.disconnect()])
  })
}

/** `labelsOf` returns a node's target labels. */
export async function startScrapedCluster(
  labelsOf: (node: number) => object = () => ({}),
  ruleFiles: string[] = [],
) {
  const [port, ...metricsPorts] = await Promise.all(Array.from({ length: 4 }, freePort))
  const directory = mkdtempSync(join(tmpdir(), 'sluice-prometheus-'))
  const cleanup: (() => unknown)[] = [() => rmSync(directory, { recursive: true, force: true })]
  const close = async (): Promise<void> => {
    for (const step of cleanup.splice(0).reverse()) await step()
  }
  try {
    const targets = metricsPorts.map((one, index) => ({
      targets: [`127.0.0.1:${one}`],
      labels: labelsOf(index + 1),
    }))
    const config = {
      global: { scrape_interval: '1s', evaluation_interval: '1s' },
      rule_files: ruleFiles,
      scrape_configs: [{ job_name: 'sluice', static_configs: targets }],
    }
    writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(config))
    const flags = [
      '--config.file=prometheus.yml',
      '--storage.tsdb.path=data',
      `--web.listen-address=127.0.0.1:${port}`,
    ]
    // `.ci/prometheus` fetches the program.
    const prometheus = launch(['prometheus', ...flags], { cwd: directory, stdio: 'ignore' })
    cleanup.push(() => prometheus.kill('SIGKILL'))
    const cluster = await BrokerCluster.start({
      settings: { 'offsets.topic.num.partitions': '3' },
      settingsOf: (node) => ({ 'observability.listener': `127.0.0.1:${metricsPorts[node - 1]}` }),
    })
    cleanup.push(() => cluster.close())
    await startWorkload(cluster, cleanup)
  } catch (error) {
    await close()
    throw error
  }

  async function api(path: string) {
    const response = await (await fetch(`http://127.0.0.1:${port}/api/v1/${path}`)).json()
    if (response.status !== 'success') throw new Error(`${decodeURIComponent(path)}: ${response.error}`)
    return response.data
  }

  async function hasData(query: string): Promise<boolean> {
    const { result } = await api(`query?query=${encodeURIComponent(query)}`)
    return result.some(({ value }) => value[1] !== 'NaN')
  }

  /** Waits up to 30 s for every query to return a number, and returns those that do not. */
  async function queriesWithoutData(queries: readonly string[]): Promise<string[]> {
    let empty = [...queries]
    const haveData = async () => {
      const found = await Promise.all(empty.map(hasData))
      empty = empty.filter((_, index) => !found[index])
      return empty.length === 0
    }
    await until('data for every query', 30_000, haveData, 500).catch((error) => {
      if (!(error instanceof WaitTimeout)) throw error
    })
    return empty
  }

  return { metricsPorts, api, queriesWithoutData, close }
}
