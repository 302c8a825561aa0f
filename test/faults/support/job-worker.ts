/**
 * A worker of `job-queue.ts`. It appends `done JOB DELIVERY` to a file before it accepts a job, and
 * `accepted JOB DELIVERY` when the broker has confirmed that.
 */
import { openSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'sluice/client'

const [bootstrap, name, ledgerPath] = process.argv.slice(2)
const ledger = openSync(ledgerPath, 'a')
const client = new Client({ bootstrap })
process.once('SIGTERM', () => void client.close())

await client.work({ groupId: name, topics: [name], concurrency: 16 }, async (job) => {
  await sleep(Math.random() * 20)
  const entry = `${job.value} ${job.deliveryCount}\n`
  writeSync(ledger, `done ${entry}`)
  void job.accept().then((isConfirmed) => isConfirmed && writeSync(ledger, `accepted ${entry}`))
})
