/**
 * Lets a broker's connections send file regions.
 *
 * A real socket takes a region some time after it was selected. So does this one: it reads the file when it sends, after
 * any fault, truncation or repair in between.
 */
import type { Clock } from '../runtime/clock.ts'
import { DiskError, type FileRegion, type RegionLimits } from '../runtime/disk.ts'
import type { Connection, Network } from '../runtime/network.ts'
import type { SeededRandom } from '../runtime/seeded-random.ts'

export const REGION_LIMITS: RegionLimits = { regionBytesMin: 1, regionBatchBytesMin: 1 }

const SEND_DELAY_MS_MAX = [0.1, 0.1, 5, 50] as const

export function withRegions(network: Network, clock: Clock, random: SeededRandom): Network {
  const later = (send: () => void): void =>
    void clock.schedule(random.between(0, random.pick(SEND_DELAY_MS_MAX)), send)
  return {
    ...network,
    listen: (host, port, accept) =>
      network.listen(host, port, (connection) => accept(addRegions(connection, later))),
  }
}

function addRegions(connection: Connection, later: (send: () => void) => void): Connection {
  const write = connection.write.bind(connection)
  const end = connection.end.bind(connection)
  /** The region that waits, and whatever must stay behind it. */
  const queued: (() => void)[] = []
  const inOrder = (step: () => void): void => {
    if (queued.length === 0) step()
    else queued.push(step)
  }

  connection.write = (buffers, sent) => inOrder(() => write(buffers, sent))
  connection.end = () => inOrder(end)
  connection.writeWithRegions = (parts, sent) => {
    if (queued.length === 0)
      later(() => {
        for (const step of queued.splice(0)) step()
      })
    queued.push(() => {
      const buffers = parts.map((part) => (part instanceof Uint8Array ? part : readRegion(part)))
      if (buffers.includes(null)) connection.destroy()
      write(
        buffers.filter((buffer) => buffer !== null),
        sent,
      )
    })
  }
  return connection
}

/** Returns null if the connection must close instead. */
function readRegion(region: FileRegion): Buffer | null {
  if (!region.isIntact()) return null
  const bytes = Buffer.alloc(region.length)
  try {
    return region.file.readSync(bytes, 0, bytes.length, region.position) === bytes.length ? bytes : null
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return null
  }
}
