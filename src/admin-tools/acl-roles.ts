/** What `kafka-acls --producer` and `--consumer` grant, so that it, the CLI and the console can remove what the others added. */
export const GRANTED_BY_ROLE = {
  producer: { Topic: ['WRITE', 'DESCRIBE', 'CREATE'], TransactionalId: ['WRITE', 'DESCRIBE'] },
  consumer: { Topic: ['READ', 'DESCRIBE'], Group: ['READ'] },
} as const
