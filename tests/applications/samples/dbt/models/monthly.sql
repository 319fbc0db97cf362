{{ config(materialized='materialized_view', indexes=[{'columns': ['month'], 'unique': true}]) }}
select extract(month from changed)::int as month, sum(amount) as total
from {{ ref('orders') }}
group by 1
