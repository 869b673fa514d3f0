CREATE TABLE reports (title text PRIMARY KEY);
