/** A consumer receives no record below the offset that its group had committed before it joined. */
import type { History } from '../../history.ts'

export function noGroupRewind({ consumerSessions }: History): string[] {
  return consumerSessions.flatMap(({ reader, committed, delivered }) =>
    delivered.flatMap(({ topic, partition, offset }) => {
      const least = committed.get(`${topic}-${partition}`) ?? -1
      return offset >= least
        ? []
        : [
            `${reader} received offset ${offset} of ${topic}-${partition}, below the committed offset ${least}`,
          ]
    }),
  )
}
