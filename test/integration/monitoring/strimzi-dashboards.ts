/**
 * Runs the queries of Strimzi's Grafana dashboards against a scraped cluster, with the target labels that Strimzi's
 * PodMonitor adds. Panels of the JVM and of Kubernetes are left out.
 *
 *     node test/integration/monitoring/strimzi-dashboards.ts strimzi-kafka.json strimzi-kraft.json strimzi-kafka-exporter.json
 */
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { conclude } from '../../faults/support/script.ts'
import { panelsOf, startScrapedCluster } from './scraped-cluster.ts'

const NOT_FROM_A_BROKER = /\b(jvm|container|kubelet)_/
const VARIABLES = {
  kubernetes_namespace: 'kafka',
  strimzi_cluster_name: 'demo',
  kafka_broker: '.*',
  kraft_node: '.*',
  kafka_topic: '.+',
  kafka_partition: '.*',
  consumergroup: '.*',
  topic: '.*',
}

const dashboards = process.argv.slice(2).map((path) => ({
  name: basename(path),
  panels: panelsOf(JSON.parse(readFileSync(path, 'utf8')), VARIABLES).filter(
    ({ queries }) => !queries.some((query) => NOT_FROM_A_BROKER.test(query)),
  ),
}))
if (dashboards.length === 0) throw new Error('Pass the paths of the dashboards')

const scraped = await startScrapedCluster((node) => ({
  namespace: 'kafka',
  container: 'kafka',
  strimzi_io_cluster: 'demo',
  strimzi_io_name: 'demo-kafka',
  kubernetes_pod_name: `demo-broker-${node}`,
}))
const all = dashboards.flatMap(({ panels }) => panels)
const empty = await scraped.queriesWithoutData(all.flatMap(({ queries }) => queries)).finally(scraped.close)
const isFilled = ({ queries }) => !queries.some((query) => empty.includes(query))
for (const { name, panels } of dashboards)
  console.log(`${name}: ${panels.filter(isFilled).length} of ${panels.length}`)
conclude(
  all.filter((panel) => !isFilled(panel)).map(({ title }) => `no data: ${title}`),
  `all ${all.length} panels have data`,
)
