//! Users could name their types `money` or `inet` before these were built in, and their SQL keeps its meaning.

use anyhow::Result;
use tests::Server;

use crate::plans::rows;

#[tokio::test(flavor = "multi_thread")]
async fn a_users_type_hides_a_newer_built_in_one() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let server = Server::start(directory.path())?;
    let client = server.connect().await?;
    let setup = "CREATE VIEW before AS SELECT 1.5::money::text AS amount;
        CREATE DOMAIN money AS numeric(8, 3); CREATE TYPE inet AS ENUM ('lan');
        CREATE VIEW after AS SELECT 1.5::money::text AS amount, 'lan'::inet AS net";
    client.batch_execute(setup).await?;
    let query = "SELECT concat_ws(' ', before.amount, after.amount, net, 2::pg_catalog.money) FROM before, after";
    assert_eq!(rows(&client, query).await?, ["$1.50 1.500 lan $2.00"]);
    client
        .batch_execute("CREATE FUNCTION to_tsvector(text) RETURNS text RETURN 'mine'")
        .await?;
    let query = "SELECT concat_ws(' ', to_tsvector('a'), to_tsvector('simple', 'a'), trunc('1.5'))";
    assert_eq!(rows(&client, query).await?, ["mine 'a':1 1"]);
    server.stop()
}
