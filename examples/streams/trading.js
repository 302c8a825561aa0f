// Runs the trading topology exactly once, on a broker that it starts for itself.
//
//   node examples/streams/trading.js [rocksdb|memory]
//
// It sends eight minutes of ticks, prints the three signals and exits.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from 'sluice/client'
import { Streams } from 'sluice/streams'
import { startCluster } from 'sluice/testing'
import { candles, signals, ticks, tradingTopology } from './trading-topology.js'

const CLOSES = [100, 101, 103, 104, 99, 97, 102, 105]
const OPENING_MS = Date.UTC(2026, 0, 5, 14, 30)
const SIGNAL_COUNT = 3

const cluster = await startCluster({
  topics: [ticks, candles, signals].map(({ name }) => ({ name, partitions: 3 })),
})
const { bootstrap } = cluster
const client = new Client({ bootstrap })
const stateDir = mkdtempSync(join(tmpdir(), 'trading-'))
const streams = new Streams(tradingTopology(), {
  applicationId: 'trading',
  client: { bootstrap },
  storage: process.argv[2],
  stateDir,
})

async function trade() {
  const records = CLOSES.flatMap((close, minute) =>
    [close - 1, close + 2, close].map((price, index) => ({
      key: 'ACME',
      value: { price, size: 10, timeMs: OPENING_MS + minute * 60_000 + index * 20_000 },
    })),
  )
  await client.producer().send(ticks, records)
  let count = 0
  for await (const { key, value, timestampMs } of client.consumer({ topics: [signals] })) {
    console.log(
      `${new Date(timestampMs).toISOString().slice(11, 16)} ${value.action} ${key} at ${value.price}`,
    )
    if (++count === SIGNAL_COUNT) break
  }
  await streams.close()
}

try {
  await Promise.all([streams.run(), trade()])
} finally {
  await streams.close()
  await client.close()
  await cluster.close()
  rmSync(stateDir, { recursive: true })
}
