// Works through pg-boss queues. The arguments are connection URLs, one for each node.
'use strict'

const assert = require('node:assert')
const { setTimeout: sleep } = require('node:timers/promises')
const PgBoss = require('pg-boss')

const JOBS = 120

async function until(what, holds) {
  const deadline = Date.now() + 60_000
  while (!(await holds())) {
    assert(Date.now() < deadline, `timed out waiting until ${what}`)
    await sleep(100)
  }
}

async function competingWorkers(bosses) {
  await bosses[0].createQueue('squares')
  const seen = []
  for (const boss of bosses) {
    await boss.work('squares', { batchSize: 10, pollingIntervalSeconds: 0.5 }, async (jobs) => {
      seen.push(...jobs.map((job) => job.data.n))
    })
  }
  const numbers = [...Array(JOBS).keys()]
  const half = JOBS / 2
  await Promise.all(numbers.slice(0, half).map((n) => bosses[n % bosses.length].send('squares', { n })))
  await bosses[1].insert(numbers.slice(half).map((n) => ({ name: 'squares', data: { n } })))
  await until('every job is complete', async () => (await bosses[0].countStates()).queues.squares.completed === JOBS)
  assert.deepStrictEqual(seen.toSorted((a, b) => a - b), numbers, 'every job runs exactly once')
}

async function retryAndDeadLetter([first, second]) {
  await first.createQueue('dead')
  await first.createQueue('flaky', { retryLimit: 1, deadLetter: 'dead' })
  const id = await first.send('flaky', { order: 7 })
  for (const state of ['retry', 'failed']) {
    assert.strictEqual((await second.fetch('flaky'))[0].id, id)
    await second.fail('flaky', id, { reason: 'no stock' })
    assert.strictEqual((await first.getJobById('flaky', id)).state, state)
  }
  assert.deepStrictEqual((await first.fetch('dead'))[0].data, { order: 7 })
}

async function policies([first, second]) {
  await first.createQueue('short', { policy: 'short' })
  assert(await first.send('short', {}))
  assert.strictEqual(await second.send('short', {}), null, 'a short queue holds one waiting job')

  await first.createQueue('ranked')
  await first.send('ranked', {}, { priority: 1 })
  const urgent = await first.send('ranked', {}, { priority: 9 })
  await first.send('ranked', {}, { priority: 99, startAfter: 3600 })
  assert.strictEqual((await second.fetch('ranked'))[0].id, urgent)
  await second.complete('ranked', urgent, { answer: 42 })
  assert.deepStrictEqual((await first.getJobById('ranked', urgent)).output, { answer: 42 })
}

async function administration([first, second]) {
  await first.createQueue('mail')
  await first.subscribe('signed-up', 'mail')
  await second.publish('signed-up', {})
  assert.strictEqual(await first.getQueueSize('mail'), 1)
  await first.schedule('mail', '0 3 1 1 *')
  assert.deepStrictEqual((await second.getSchedules()).map((schedule) => schedule.name), ['mail'])
  await first.maintain()
  await first.createQueue('unused')
  await second.deleteQueue('unused')
  assert.strictEqual(await first.getQueue('unused'), null)
}

async function main() {
  const urls = process.argv.slice(2)
  const bosses = [0, 1, 2].map((index) => new PgBoss({ connectionString: urls[index % urls.length], max: 4 }))
  // Without a listener for `error`, a failure in the background ends the process.
  for (const boss of bosses) await boss.start()
  for (const step of [competingWorkers, retryAndDeadLetter, policies, administration]) await step(bosses)
  await Promise.all(bosses.map((boss) => boss.stop()))
}

main()
