// Serves the forum of schema.sql on loopback and sends GraphQL requests to it. The argument is a connection URL.
'use strict'

const assert = require('node:assert')
const { once } = require('node:events')
const http = require('node:http')
const { postgraphile } = require('postgraphile')

const [ADA, BOB] = [1, 2]

async function main() {
  const pgSettings = (request) => ({ role: 'forum_member', 'jwt.claims.person': request.headers.person })
  const handler = postgraphile(process.argv[2], 'forum', { pgSettings, dynamicJson: true, disableQueryLog: true })
  const server = http.createServer(handler).listen(0, '127.0.0.1')
  await once(server, 'listening')

  async function ask(person, query) {
    const headers = { 'content-type': 'application/json', person }
    const url = `http://127.0.0.1:${server.address().port}/graphql`
    return (await fetch(url, { method: 'POST', headers, body: JSON.stringify({ query }) })).json()
  }
  const answers = async (person, query, data) => assert.deepStrictEqual(await ask(person, query), { data })
  const refuses = async (person, query, message) => assert.match((await ask(person, query)).errors[0].message, message)

  await answers(ADA, '{ post: __type(name: "Post") { description } topic: __type(name: "Topic") { enumValues { name } } }', {
    post: { description: 'What a member wrote.' },
    topic: { enumValues: [{ name: 'NEWS' }, { name: 'HELP' }] },
  })
  await answers(ADA, '{ allPosts { totalCount nodes { shout tags shown { end { value } } personByAuthorId { profile } } } }', {
    allPosts: {
      totalCount: 1,
      nodes: [
        {
          shout: 'OPEN DAY',
          tags: ['a', 'b'],
          shown: { end: { value: '2024-02-01' } },
          personByAuthorId: { profile: { city: 'Leeds' } },
        },
      ],
    },
  })
  await answers(BOB, '{ searchPosts(word: "day", first: 1) { totalCount pageInfo { hasNextPage } nodes { id } } }', {
    searchPosts: { totalCount: 2, pageInfo: { hasNextPage: true }, nodes: [{ id: 1 }] },
  })
  await answers(ADA, 'mutation { createPost(input: {post: {title: "Draft", topic: HELP}}) { post { id authorId topic } } }', {
    createPost: { post: { id: 3, authorId: ADA, topic: 'HELP' } },
  })
  await refuses(ADA, 'mutation { createPost(input: {post: {title: "Forged", authorId: 2}}) { post { id } } }', /row-level security/)
  await refuses(BOB, 'mutation { publish(input: {postId: 3}) { post { id } } }', /post 3 is not yours/)
  await answers(ADA, 'mutation { publish(input: {postId: 3}) { post { published } } }', { publish: { post: { published: true } } })
  await answers(ADA, 'mutation { updatePostById(input: {id: 3, postPatch: {title: "Final"}}) { post { shout } } }', {
    updatePostById: { post: { shout: 'FINAL' } },
  })
  await answers(BOB, 'mutation { deletePostById(input: {id: 2}) { post { title } } }', {
    deletePostById: { post: { title: 'Secret day' } },
  })
  await answers(BOB, '{ personByHandle(handle: "ada") { postsByAuthorId(orderBy: TITLE_ASC) { nodes { title } } } }', {
    personByHandle: { postsByAuthorId: { nodes: [{ title: 'Final' }, { title: 'Open day' }] } },
  })
  process.exit(0)
}

main()
