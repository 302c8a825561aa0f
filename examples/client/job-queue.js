// A job queue: two workers share one partition. A job that fails is retried, and an invalid one goes to dlq.thumbnailers.
//
//   node examples/client/job-queue.js [HOST:PORT,...]
//
// It enqueues six jobs, prints the outcome of each and exits.
import { setTimeout as sleep } from 'node:timers/promises'
import { Client, defineTopic, serializers } from 'sluice/client'

const FILES = ['a.png', 'b.png', 'flaky.png', 'notes.txt', 'c.png', 'd.png']

const thumbnails = defineTopic('thumbnails', { value: serializers.json() })

const client = new Client({ bootstrap: process.argv[2] ?? 'localhost:9092', clientId: 'job-queue' })
const stop = new AbortController()
// The workers finish the jobs that they have, and then resolve.
process.once('SIGINT', () => stop.abort())

let remaining = FILES.length
function report(line) {
  console.log(line)
  if (--remaining === 0) stop.abort()
}

function work(name) {
  const options = {
    groupId: 'thumbnailers',
    topics: [thumbnails],
    concurrency: 2,
    onError: (error, { deliveryCount }) => console.log(`${error.message} in delivery ${deliveryCount}`),
    signal: stop.signal,
  }
  return client.work(options, async (job) => {
    const { file } = job.value
    if (!file.endsWith('.png')) {
      await job.reject()
      return report(`${name} rejected ${file}`)
    }
    if (file === 'flaky.png' && job.deliveryCount === 1) throw new Error(`${file} timed out`)
    // The lock is renewed for as long as this takes. The signal aborts if it is lost.
    await sleep(200, null, { signal: job.signal })
    report(`${name} resized ${file}`)
  })
}

try {
  await client.admin.createTopics([{ name: thumbnails.name, partitions: 1 }], { ifNotExists: true })
  await client.producer().send(
    thumbnails,
    FILES.map((file) => ({ value: { file } })),
  )
  await Promise.all([work('worker-1'), work('worker-2')])
} finally {
  await client.close()
}
