/** The offsets of an uncompacted log have no gaps or repeats. */
import type { History } from '../../history.ts'

export function offsetsContiguous({ finalLogs }: History): string[] {
  return finalLogs.flatMap(({ topic, partition, records }) => {
    const first = records[0]?.offset ?? 0
    const wrong = records.find(({ offset }, index) => offset !== first + index)
    return wrong === undefined
      ? []
      : [`${topic}-${partition} has a gap or repeat before ${wrong.label} at offset ${wrong.offset}`]
  })
}
