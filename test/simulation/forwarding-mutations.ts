/** The planted bugs that only producers with the retry rules of kafkajs can show. */
export const forwardingMutations = [
  {
    name: 'a forwarded write is acknowledged at a position that its new leader lacks',
    file: 'src/broker/handlers/produce/legacy-write.ts',
    from: '    const isStored =\n',
    to: '    const isStored = endOffset >= 0 ||\n',
    invariant: 'acks to kafkajs are true',
  },
  {
    name: 'a leaving broker refuses a producer that also writes to other brokers',
    file: 'src/coordination/producer-drain.ts',
    from: 'elsewhere.msSinceProduce < drainLimits.sendSpreadMs',
    to: 'elsewhere.msSinceProduce < 0',
    invariant: 'resolved sends of kafkajs are kept',
  },
  {
    name: 'a reused sequence is out of order',
    file: 'src/storage/producers/sequence-reuse.ts',
    from: 'predecessor(entry, batch) !== undefined || (mayBeKafkajs && isRolledBack(entry, batch))',
    to: 'false',
    invariant: 'kafkajs producers survive faults',
  },
  {
    name: 'a forwarded write without a response is appended again without a search',
    file: 'src/storage/log/earlier-appends.ts',
    from: '  for (const attempt of attempts) {\n',
    to: '  for (const attempt of attempts.filter(({ isExact }) => isExact)) {\n',
    invariant: 'no record is stored more often than its client sent it',
    faults: ['broken connections', 'one-way cut'],
  },
]
