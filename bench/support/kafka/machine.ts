/** Describes the machine and the versions that a run's figures depend on. */
import { closeSync, fdatasyncSync, openSync, readdirSync, writeSync } from 'node:fs'
import { availableParallelism, cpus, tmpdir, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { kafkaClassPath } from '../../../test/integration/client-kafka.ts'
import { executeSync } from '../../../test/support/processes.ts'
import { median } from '../percentile.ts'

const SYNCS = 200

export function describeMachine(): string {
  const model = cpus()[0].model.replace(/\((R|TM)\)| Processor| CPU/g, '')
  const fileSystem = executeSync(['df', '--output=fstype', tmpdir()]).trim().split('\n')[1]
  const [, kafka] = /kafka-clients-([\d.]+)\.jar/.exec(readdirSync(dirname(kafkaClassPath())).join())
  const [java] = /\d+/.exec(executeSync(['java', '--version']))
  const hardware = `${availableParallelism()} cores (${model}), ${Math.round(totalmem() / 2 ** 30)} GiB, Linux and ${fileSystem}`
  return `${hardware}, with Node.js ${Number.parseInt(process.versions.node, 10)}, and Kafka ${kafka} on Java ${java}`
}

export function measureSyncMs(): number {
  const directory = temporaryDirectory('sluice-bench-')
  const file = openSync(join(directory.path, 'probe'), 'w')
  const block = Buffer.alloc(4_096)
  const timesMs = Array.from({ length: SYNCS }, () => {
    const startMs = performance.now()
    writeSync(file, block, 0, block.length, 0)
    fdatasyncSync(file)
    return performance.now() - startMs
  })
  closeSync(file)
  directory.remove()
  return median(timesMs)
}
