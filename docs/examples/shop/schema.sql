CREATE TABLE products (name text PRIMARY KEY);
CREATE TABLE orders (id serial PRIMARY KEY, product text REFERENCES products, note text);
INSERT INTO products VALUES ('candle'), ('torch'), ('generator');
INSERT INTO orders (product) VALUES ('candle');
