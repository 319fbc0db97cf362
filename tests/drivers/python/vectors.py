"""pgvector's Python client, with psycopg in text and binary and with SQLAlchemy."""

import numpy as np
import psycopg
import sqlalchemy
from pgvector import Vector
from pgvector.psycopg import register_vector
from pgvector.sqlalchemy import VECTOR, avg


def with_psycopg() -> None:
    with psycopg.connect(autocommit=True) as connection:
        connection.execute("CREATE EXTENSION IF NOT EXISTS vector")
        register_vector(connection)
        connection.execute("CREATE TABLE spot (id int PRIMARY KEY, e vector(8))")
        points = np.random.default_rng(1).random((500, 8), dtype=np.float32)
        with connection.cursor().copy("COPY spot FROM STDIN WITH (FORMAT BINARY)") as copy:
            copy.set_types(["int4", "vector"])
            for row in enumerate(points):
                copy.write_row(row)
        connection.execute("CREATE INDEX ON spot USING hnsw (e vector_cosine_ops)")
        connection.execute("SET hnsw.ef_search = 100")
        for placeholder, binary in [("%t", False), ("%b", True)]:
            for wanted in range(10):
                query = f"SELECT id, e FROM spot ORDER BY e <=> {placeholder} LIMIT 1"
                rows = connection.execute(query, [points[wanted]], binary=binary).fetchall()
                assert rows == [(wanted, Vector(points[wanted]))], rows
        pair = [Vector([1, 2]), Vector([3, 4])]
        assert connection.execute("SELECT %s::vector[]", [pair]).fetchall() == [(pair,)]


def with_sqlalchemy() -> None:
    engine = sqlalchemy.create_engine("postgresql+psycopg://")
    table = sqlalchemy.Table(
        "place",
        sqlalchemy.MetaData(),
        sqlalchemy.Column("id", sqlalchemy.Integer, primary_key=True),
        sqlalchemy.Column("e", VECTOR(2)),
        sqlalchemy.Index("near", "e", postgresql_using="hnsw", postgresql_with={"m": 8}, postgresql_ops={"e": "vector_l2_ops"}),
    )
    table.create(engine)
    with engine.begin() as connection:
        connection.execute(table.insert(), [{"e": [number, 0]} for number in range(5)])
        assert list(connection.scalars(sqlalchemy.select(table.c.id).order_by(table.c.e.l2_distance([2.9, 0])).limit(2))) == [4, 3]
        assert list(connection.execute(sqlalchemy.select(avg(table.c.e))).scalar_one()) == [2, 0]
    inspector = sqlalchemy.inspect(engine)
    assert str(inspector.get_columns("place")[1]["type"]) == "VECTOR(2)"
    assert inspector.get_indexes("place")[0]["dialect_options"]["postgresql_using"] == "hnsw"


with_psycopg()
with_sqlalchemy()
