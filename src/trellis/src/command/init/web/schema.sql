create table products (name text primary key, price integer not null);

create table orders (
    id uuid primary key default gen_random_uuid(),
    cart text not null,
    product text not null references products,
    status text not null default 'paid',
    shipment bigint
);

create sequence shipments;
