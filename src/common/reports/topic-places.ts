/** The sentences with which the CLI and the console explain uneven leaders. */

interface Places {
  readonly brokers: readonly { readonly brokerId: number; readonly gatheredTopics: readonly string[] }[]
  readonly spreadTopics: readonly string[]
}

/** Says why the leaders are not spread evenly, in one sentence for each cause. */
export function describePlaces({ brokers, spreadTopics }: Places): string[] {
  const gathered = brokers
    .filter(({ gatheredTopics }) => gatheredTopics.length > 0)
    .map(
      ({ brokerId, gatheredTopics }) =>
        `Broker ${brokerId} leads these topics because most of their writes arrive there: ${gatheredTopics.join(', ')}`,
    )
  if (spreadTopics.length === 0) return gathered
  return [
    ...gathered,
    `These topics were too much for one broker, so their clients use all: ${spreadTopics.join(', ')}`,
  ]
}
