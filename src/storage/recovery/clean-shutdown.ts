/**
 * The clean shutdown marker, which the broker writes last at shutdown and removes first at startup.
 *
 * It holds the broker epoch, from which the controller knows that the broker lost no data across the restart
 * (KIP-966).
 */

export const CLEAN_SHUTDOWN_FILE = '.kafka_cleanshutdown'

export function encodeCleanShutdown(brokerEpoch: number): Buffer {
  return Buffer.from(JSON.stringify({ version: 0, brokerEpoch }))
}

/** Returns the broker epoch, or -1 if the marker has none. Older Kafka versions write an empty marker. */
export function decodeCleanShutdown(content: Buffer): number {
  try {
    const marker: unknown = JSON.parse(content.toString('utf8'))
    if (typeof marker !== 'object' || marker === null || !('brokerEpoch' in marker)) return -1
    return Number.isSafeInteger(marker.brokerEpoch) ? Number(marker.brokerEpoch) : -1
  } catch {
    return -1
  }
}
