// A news feed: each article reaches the feed of every follower exactly once, and each feed is delivered in order.
//
//   node examples/client/news-feed.js [HOST:PORT,...]
//
// It publishes three articles, prints the five feed entries and exits.
import { Client, defineTopic, serializers } from 'sluice/client'

const FOLLOWERS = { ada: ['bob', 'eve'], bob: ['eve'] }

// The key is the author.
const articles = defineTopic('articles', { key: serializers.string, value: serializers.json() })
// The key is the reader.
const feeds = defineTopic('feeds', { key: serializers.string, value: serializers.json() })

const client = new Client({ bootstrap: process.argv[2] ?? 'localhost:9092', clientId: 'news-feed' })
const stop = new AbortController()
const { signal } = stop
process.once('SIGINT', () => stop.abort())

async function publish() {
  await client.producer().send(articles, [
    { key: 'ada', value: { title: 'Notes on the engine' } },
    { key: 'bob', value: { title: 'Sourdough in winter' } },
    { key: 'ada', value: { title: 'Bernoulli numbers' } },
  ])
}

// The entries of an article and its offset commit together, so a crash neither repeats an entry nor skips a reader.
function fanOut() {
  const options = { groupId: 'fan-out', transactionalId: 'fan-out-1', topics: [articles], signal }
  return client.transform(options, ({ key: author, value: { title } }, transaction) => {
    for (const reader of FOLLOWERS[author] ?? [])
      void transaction.send(feeds, { key: reader, value: { author, title } })
  })
}

// Different readers are served concurrently. An entry that fails goes to the dead letter topic.
function deliver(expected) {
  let delivered = 0
  const options = { groupId: 'delivery', topics: [feeds], deadLetter: 'feeds.dead', signal }
  return client.process(options, ({ key: reader, value: { author, title } }) => {
    console.log(`${reader} reads "${title}" by ${author}`)
    if (++delivered === expected) stop.abort()
  })
}

try {
  const topics = [articles, feeds].map(({ name }) => ({ name, partitions: 3 }))
  await client.admin.createTopics(topics, { ifNotExists: true })
  await Promise.all([publish(), fanOut(), deliver(5)])
} finally {
  await client.close()
}
